/** Finds event files and `.wandb` files below some paths, and groups them into runs. */
import { createHash } from 'node:crypto'
import { readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { RUN } from '../backend/wandb/core-records.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { groupBy } from '../state/group-by.ts'
import { findInRecords, recordsOf } from './records.ts'
import { EVENT, SUMMARY_VALUE, VALUE } from './tensorboard.ts'
import type { Format, Source, SourceFile } from './types.ts'
import { RUN_RECORD, timeOf } from './wandb.ts'
import { isTime } from './writer.ts'

/** Receives the reason why a file or directory cannot be imported. */
export type OnProblem = (text: string) => void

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

export function findSources(paths: readonly string[], onProblem: OnProblem): Source[] {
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
    return [...walk(isEvents ? root : path, root, seen, onProblem)]
  })
  const probed = found.flatMap((one) => probe(one, onProblem) ?? [])
  const of = (format: Format): Probed[] => probed.filter((one) => one.format === format)
  const eventDirs = new Set(
    found.filter(({ format }) => format === 'tensorboard').map(({ path }) => dirname(path)),
  )
  return [...eventSources(of('tensorboard'), eventDirs), ...wandbSources(of('wandb'))]
}

function formatOf(path: string): Format | null {
  const name = basename(path)
  // macOS writes a `._` file beside each file that it copies to another file system.
  if (name.startsWith('._') || name.endsWith('.profile-empty')) return null
  return /\.wandb$/i.test(name) ? 'wandb' : name.includes('tfevents') ? 'tensorboard' : null
}

/** Follows symbolic links, such as `latest-run`, but visits each file once. */
function* walk(path: string, root: string, seen: Set<string>, onProblem: OnProblem): Generator<Found> {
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
    // A rankzero run, whose backends may have written such files.
    if (entries.some(({ name }) => name === 'ledger.sqlite')) return
    const wanted = entries.filter((entry) => !entry.isFile() || formatOf(entry.name) !== null)
    // Links come last, so that a run is named after its own directory.
    wanted.sort(
      (a, b) => Number(a.isSymbolicLink()) - Number(b.isSymbolicLink()) || (a.name < b.name ? -1 : 1),
    )
    for (const { name } of wanted) yield* walk(join(path, name), root, seen, onProblem)
  } catch (error) {
    if (!['ENOENT', 'ELOOP'].includes(errnoOf(error))) onProblem(`cannot read ${path}: ${messageOf(error)}`)
  }
}

/** The current state of a file that an earlier import read; null if it is gone or is another one. */
export function findAgain(format: Format, earlier: SourceFile): SourceFile | null {
  const file = probe({ format, path: earlier.path, root: '' }, () => {})?.file
  return file?.id === earlier.id ? { ...earlier, size: file.size } : null
}

/** Null if the file has no data. */
function probe(found: Found, onProblem: OnProblem): Probed | null {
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
      if (isDamaged) onProblem(`${path} is truncated or damaged, and has no readable data`)
      return null
    }
    const file = { id: hash.digest('hex'), path, size, startedAt: isTime(startedAt) ? startedAt : mtimeMs }
    return { ...found, ...labels, file }
  } catch (error) {
    onProblem(`cannot read ${path}: ${messageOf(error)}`)
    return null
  }
}

/** Of copies of one file, the largest. */
function distinct(files: readonly SourceFile[]): SourceFile[] {
  const copies = groupBy(files, ({ id }) => id).values()
  return [...copies].map((same) => same.reduce((best, one) => (one.size > best.size ? one : best)))
}

function wandbSources(probed: readonly Probed[]): Source[] {
  const runs = groupBy(probed, ({ entity, project, key }) => JSON.stringify([entity, project, key]))
  return [...runs.values()].map((same) => {
    const files = distinct(same.map(({ file }) => file)).sort((a, b) => a.startedAt - b.startedAt)
    const { format, project, host, key, entity } = same[0]!
    return { format, path: files[0]!.path, files, name: key, project, host, key, entity }
  })
}

function eventSources(probed: readonly Probed[], eventDirs: ReadonlySet<string>): Source[] {
  const isHparams = ({ path, tag }: Probed): boolean =>
    tag.startsWith('_hparams_/') && /^\d{10}\.\d+$/.test(basename(dirname(path)))
  const trials = groupBy(probed.filter(isHparams), ({ path }) => dirname(dirname(path)))
  const runs = groupBy(probed, (one) => {
    const parent = dirname(dirname(one.path))
    // Several calls of `add_hparams` are the trials of a search, and stay separate runs.
    if (isHparams(one) && eventDirs.has(parent) && trials.get(parent)!.length === 1) {
      one.file.isHparams = true
      return parent
    }
    const owner = seriesOwner(one, eventDirs)
    if (owner !== null) one.file.series = owner.series
    return owner?.dir ?? dirname(one.path)
  })
  return [...runs].map(([path, same]) => {
    const { format, root, project, host, key, entity } = same[0]!
    // TensorBoard reads the files of a directory in the order of their names.
    const files = distinct(same.map(({ file }) => file))
    files.sort((a, b) => (basename(a.path) < basename(b.path) ? -1 : 1))
    return { format, path, files, name: relative(root, path) || basename(path), project, host, key, entity }
  })
}

/** `add_scalars(tag, {key: value})` writes to `<tag>_<key>` in PyTorch, and `<tag>/<key>` in tensorboardX. */
function seriesOwner(
  { path, tag }: Probed,
  eventDirs: ReadonlySet<string>,
): { dir: string; series: string } | null {
  if (tag === '') return null
  const own = dirname(path)
  for (let dir = dirname(own); dir !== dirname(dir); dir = dirname(dir)) {
    if (!eventDirs.has(dir)) continue
    const below = relative(dir, own)
    if (below.startsWith(`${tag}/`) || below.startsWith(`${tag.replaceAll('/', '_')}_`)) {
      return { dir, series: below.slice(tag.length + 1) }
    }
  }
  return null
}
