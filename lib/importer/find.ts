/** Finds event files and `.wandb` files below some paths, and groups them into runs. */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { RUN } from '../backend/wandb/core-records.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { EVENT, SUMMARY_VALUE, VALUE } from './core-event-fields.ts'
import { isCopyOf, prefixesOf } from './prefixes.ts'
import { findInRecords, recordsOf } from './records.ts'
import type { Format, Source, SourceFile } from './types.ts'
import { RUN_RECORD, timeOf } from './wandb.ts'
import { isTime } from './writer.ts'

export interface Listeners {
  /** Receives the reason why a file or run cannot be imported. The others still are. */
  onProblem: (text: string) => void
  /** Receives the reason why a file or directory was skipped without a loss of data. */
  onSkipped?: (text: string) => void
}

const LFS_POINTER = /^version https:\/\/git-lfs\./
const LFS_POINTER_BYTES_MAX = 1024

interface Found {
  format: Format
  path: string
  /** The PATH argument that it is below, or the directory of a file argument. */
  root: string
}

/** A file, with what its first records say. */
interface Probed extends Found, Omit<Source, 'files' | 'name'> {
  file: SourceFile
  /** The first tag of an event file. */
  tag: string
}

export function findSources(paths: readonly string[], listeners: Listeners): Source[] {
  const seen = new Set<string>()
  const found = paths.flatMap((given) => {
    const path = resolve(given)
    const stats = statSync(path, { throwIfNoEntry: false })
    if (stats === undefined) {
      throw new RankzeroError('USAGE', `${path} does not exist`, 'specify a log directory or a .wandb file')
    }
    // An event file is only a part of its run.
    const isEvents = stats.isFile() && formatOf(path) === 'tensorboard'
    const root = stats.isFile() ? dirname(path) : path
    return [...walk(isEvents ? root : path, root, seen, listeners)]
  })
  const probed = found.flatMap((one) => probe(one, listeners) ?? [])
  const of = (format: Format): Probed[] => probed.filter((one) => one.format === format)
  const eventDirs = new Set(
    found.filter(({ format }) => format === 'tensorboard').map(({ path }) => dirname(path)),
  )
  return [...eventSources(of('tensorboard'), eventDirs, listeners), ...wandbSources(of('wandb'), listeners)]
}

function formatOf(path: string): Format | null {
  const name = basename(path)
  // macOS writes a `._` file beside each file that it copies to another file system.
  if (name.startsWith('._') || name.endsWith('.profile-empty')) return null
  return /\.wandb$/i.test(name) ? 'wandb' : name.includes('tfevents') ? 'tensorboard' : null
}

/** Follows symbolic links, such as `latest-run`, but visits each file once. */
function* walk(path: string, root: string, seen: Set<string>, listeners: Listeners): Generator<Found> {
  try {
    const [stats, format] = [statSync(path), formatOf(path)]
    if (!stats.isDirectory() && !(stats.isFile() && format !== null)) return
    const real = realpathSync(path)
    if (seen.has(real)) return
    seen.add(real)
    if (!stats.isDirectory()) {
      yield { format: format!, path: format === 'wandb' ? real : path, root }
      return
    }
    const entries = readdirSync(path, { withFileTypes: true })
    // Its backends may have written such files.
    if (entries.some(({ name }) => name === 'ledger.sqlite')) {
      listeners.onSkipped?.(`${path} is a rankzero run already`)
      return
    }
    const wanted = entries.filter((entry) => !entry.isFile() || formatOf(entry.name) !== null)
    // Links come last, so that a run is named after its own directory.
    wanted.sort(
      (a, b) => Number(a.isSymbolicLink()) - Number(b.isSymbolicLink()) || (a.name < b.name ? -1 : 1),
    )
    for (const { name } of wanted) yield* walk(join(path, name), root, seen, listeners)
  } catch (error) {
    const isBrokenLink = ['ENOENT', 'ELOOP'].includes(errnoOf(error))
    if (!isBrokenLink) listeners.onProblem(`cannot read ${path}: ${messageOf(error)}`)
    else if (formatOf(path) !== null) listeners.onProblem(`cannot read ${path}: it is a broken link`)
  }
}

/** The current state of a file that an earlier import read; null if it is gone or is another one. */
export function findAgain(format: Format, earlier: SourceFile): SourceFile | null {
  const file = probe({ format, path: earlier.path, root: '' }, { onProblem: () => {} })?.file
  const again = file && { ...earlier, id: file.id, size: file.size }
  return again !== undefined && isCopyOf(again, earlier) ? again : null
}

/** Null if the file has no data. */
function probe(found: Found, { onProblem, onSkipped }: Listeners): Probed | null {
  const { format, path } = found
  const hash = createHash('sha256')
  let [startedAt, isDamaged] = [NaN, false]
  try {
    const { size, mtimeMs } = statSync(path)
    const records = recordsOf(format, { path, size }, () => (isDamaged = size > 0))
    const labels = findInRecords(records, (record, data) => {
      hash.update(data)
      if (format === 'tensorboard') {
        if (!isTime(startedAt)) startedAt = record.number(EVENT.wallTime) * 1000
        if (!record.has(EVENT.summary) && !record.has(EVENT.sessionLog)) return undefined
        const tag = record.message(EVENT.summary).message(SUMMARY_VALUE).text(VALUE.tag)
        const host = /tfevents\.\d+\.([^.]+)/.exec(basename(path))?.[1] ?? ''
        return { tag, host, key: '', project: '', entity: '' }
      }
      if (!record.has(RUN)) return undefined
      const run = record.message(RUN)
      const text = (field: keyof typeof RUN_RECORD): string => run.text(RUN_RECORD[field])
      startedAt = timeOf(run.message(RUN_RECORD.startTime))
      return {
        tag: '',
        host: text('host'),
        key: text('id'),
        project: text('project'),
        entity: text('entity'),
      }
    })
    if (labels === undefined) {
      if (isDamaged) onProblem(`${path} ${whyUnreadable(path, size)}`)
      else onSkipped?.(`${path} has no values`)
      return null
    }
    const file = { id: hash.digest('hex'), path, size, startedAt: isTime(startedAt) ? startedAt : mtimeMs }
    return { ...found, ...labels, file }
  } catch (error) {
    onProblem(`cannot read ${path}: ${messageOf(error)}`)
    return null
  }
}

const whyUnreadable = (path: string, size: number): string =>
  size <= LFS_POINTER_BYTES_MAX && LFS_POINTER.test(readFileSync(path, 'utf8').trimStart())
    ? 'is a Git LFS pointer, and has no data; download the file with: git lfs pull'
    : 'is truncated or damaged, and has no readable data'

/** Of copies of one file, the largest. The first record of a `.wandb` file names its run and start. */
function distinct(probed: readonly Probed[], { onSkipped }: Listeners): SourceFile[] {
  return [...Map.groupBy(probed, ({ file }) => file.id).values()].flatMap((alike) => {
    const kept: SourceFile[] = []
    for (const { format, file } of alike.toSorted((a, b) => b.file.size - a.file.size)) {
      const needsPrefixes = format === 'tensorboard' && kept.length > 0
      const known = needsPrefixes ? { ...file, prefixes: prefixesOf(file.path, file.size) } : file
      const whole = kept.find((larger) => isCopyOf(larger, known))
      if (whole === undefined) kept.push(file)
      else onSkipped?.(`${file.path} is a copy of ${whole.path}`)
    }
    return kept
  })
}

function wandbSources(probed: readonly Probed[], listeners: Listeners): Source[] {
  const runs = [...Map.groupBy(probed, ({ project, key }) => JSON.stringify([project, key])).values()]
  // A file does not name the default entity, so it belongs to the only entity that is named.
  const byEntity = runs.flatMap((files) => {
    const named = files.toSorted((a, b) => Number(a.entity === '') - Number(b.entity === ''))
    const entities = Map.groupBy(named, ({ entity }) => entity)
    return entities.size === 2 && entities.has('') ? [named] : [...entities.values()]
  })
  return byEntity.map((same) => {
    const files = distinct(same, listeners).sort((a, b) => a.startedAt - b.startedAt)
    const { format, project, host, key, entity } = same[0]!
    return { format, path: files[0]!.path, files, name: key, project, host, key, entity }
  })
}

function eventSources(
  probed: readonly Probed[],
  eventDirs: ReadonlySet<string>,
  listeners: Listeners,
): Source[] {
  const isHparams = ({ path, tag }: Probed): boolean =>
    tag.startsWith('_hparams_/') && /^\d{10}\.\d+$/.test(basename(dirname(path)))
  const trials = Map.groupBy(probed.filter(isHparams), ({ path }) => dirname(dirname(path)))
  const directories = [...Map.groupBy(probed, ({ path }) => dirname(path))]
  const owners = new Map(directories.map(([dir, files]) => [dir, seriesOwner(files, eventDirs)]))
  const runs = Map.groupBy(probed, (one) => {
    const parent = dirname(dirname(one.path))
    // Several calls of `add_hparams` are the trials of a search, and stay separate runs.
    if (isHparams(one) && eventDirs.has(parent) && trials.get(parent)!.length === 1) {
      one.file.isHparams = true
      return parent
    }
    const owner = owners.get(dirname(one.path))!
    if (owner !== null) one.file.series = owner.series
    return owner?.dir ?? dirname(one.path)
  })
  const root = commonParent(probed.map((one) => one.root))
  return [...runs].map(([path, same]) => {
    const { format, project, host, key, entity } = same[0]!
    // TensorBoard reads the files of a directory in the order of their names.
    const files = distinct(same, listeners)
    files.sort((a, b) => (basename(a.path) < basename(b.path) ? -1 : 1))
    return { format, path, files, name: relative(root, path) || basename(path), project, host, key, entity }
  })
}

/** Names stay distinct when a shell has expanded `logs/*` to several paths. */
function commonParent([first = sep, ...others]: readonly string[]): string {
  let parent = first
  for (const path of others) while (relative(parent, path).split(sep)[0] === '..') parent = dirname(parent)
  return parent
}

const hasOtherTag = ({ file }: Probed, tag: string): boolean =>
  findInRecords(recordsOf('tensorboard', file), (event) => {
    const values = [...event.message(EVENT.summary).messages(SUMMARY_VALUE)]
    return values.some((value) => value.text(VALUE.tag) !== tag) || undefined
  }) === true

/** `add_scalars(tag, {key: value})` writes to `<tag>_<key>` in PyTorch, and `<tag>/<key>` in tensorboardX. */
function seriesOwner(
  files: readonly Probed[],
  eventDirs: ReadonlySet<string>,
): { dir: string; series: string } | null {
  const { path, tag } = files.find((one) => one.tag !== '') ?? files[0]!
  if (tag === '') return null
  const own = dirname(path)
  for (let dir = dirname(own); dir !== dirname(dir); dir = dirname(dir)) {
    if (!eventDirs.has(dir)) continue
    const below = relative(dir, own)
    if (below.startsWith(`${tag}/`) || below.startsWith(`${tag.replaceAll('/', '_')}_`)) {
      // The trials of a search, such as `lr_0.1`, may begin with the tag `lr`, but have others too.
      return files.some((one) => hasOtherTag(one, tag)) ? null : { dir, series: below.slice(tag.length + 1) }
    }
  }
  return null
}
