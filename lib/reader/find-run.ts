/**
 * Which run is meant: run directories below a parent, and RUN as people type it.
 *
 * In: a parent directory, a word. Out: run id and directory. A directory may have been renamed or copied: the
 * run keeps its id, which the files inside tell.
 */
import { existsSync, lstatSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isBucketDir, isBucketUrl, localDirOf } from '../base/bucket-dir.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { sourceOf, sourceOfRun } from '../ledger/source.ts'
import { unusedPath } from '../lock/resume.ts'
import { nearest } from '../record/nearest.ts'
import { isRunId } from '../record/run-id.ts'
import { withLabels, type Labels } from './labels.ts'
import { mustBeReadable, notReadable } from './permissions.ts'
import { awaitStartingRun } from './starting-run.ts'

export interface FoundRun {
  /** Run id. */
  run: string
  /** Run directory, absolute. */
  dir: string
}

/** Any one of these makes a directory a run: a run that died early has only some. */
const MARKS = ['ledger.sqlite', 'status.json', 'endpoint.json']
/** An error names as many runs, the newest. */
const NAMED_MAX = 8

/** A directory that this user may not look into is a run by its name. */
function isRun(dir: string, closed = isRunId(basename(dir))): boolean {
  try {
    return MARKS.some((mark) => statSync(join(dir, mark), { throwIfNoEntry: false }) !== undefined)
  } catch (error) {
    return errnoOf(error) === 'EACCES' && closed
  }
}

const foundAt = (dir: string): FoundRun => ({ run: idOf(dir), dir })

/** The name that its directory began with, whatever it has now. */
function idOf(dir: string): string {
  const name = basename(dir)
  if (isRunId(name)) return name
  const first = basename(realpathSync(dir))
  return isRunId(first) ? first : readEndpoint(dir)?.run ?? readStatus(dir)?.run ?? name
}

/**
 * The runs below `dir`, oldest first: run ids sort by time. @throws RankzeroError NOT_READABLE.
 * @param isKnown Whether a directory was a run and has not changed since, which saves looking into it.
 */
export function listRuns(dir: string, isKnown?: (path: string) => boolean): FoundRun[] {
  sourceOf(dir).refresh()
  return listLocalRuns(dir, isKnown)
}

/** Like `listRuns`, but it does not ask a bucket for changes. */
export function listLocalRuns(dir: string, isKnown?: (path: string) => boolean): FoundRun[] {
  const parent = resolve(dir)
  let names: string[]
  try {
    names = readdirSync(parent)
  } catch (error) {
    if (errnoOf(error) === 'EACCES') throw notReadable(parent)
    return []
  }
  return runsAmong(parent, names, isKnown)
}

/** Like `listRuns`, for some names in the absolute directory `parent`. They may come from a request. */
export function runsAmong(
  parent: string, names: readonly string[], isKnown?: (path: string) => boolean,
): FoundRun[] {
  const prefix = join(parent, '/')
  return names.flatMap((name) => {
    if (!/^[^./\0][^/\0]*$/.test(name)) return []
    const dir = prefix + name
    const isListed = isKnown?.(dir) === true || (isRun(dir) && !isUnused(dir))
    if (isListed && isRunId(name)) return { run: name, dir }
    return isListed && !isSecondName(dir) ? foundAt(dir) : []
  }).sort(byAge)
}

/** Another process of the job may have logged to it after all. */
const isUnused = (dir: string): boolean =>
  existsSync(unusedPath(dir)) && (readStatus(dir)?.members.length ?? 0) === 0

/** Of two directories of one run, the one that has its first name comes last, as if it were newer. */
const byAge = (a: FoundRun, b: FoundRun): number => order(a.run, b.run)
  || order(basename(a.dir) === a.run, basename(b.dir) === b.run) || order(a.dir, b.dir)
const order = <T extends string | boolean>(a: T, b: T): number => a < b ? -1 : a > b ? 1 : 0

/** A link beside its run, such as `best`. */
function isSecondName(path: string): boolean {
  if (isRunId(basename(path)) || !lstatSync(path).isSymbolicLink()) return false
  return dirname(realpathSync(path)) === realpathSync(dirname(path))
}

/**
 * RUN is a run ID, a run directory or its URL, `latest`, a unique prefix or suffix of an ID, a key, or a
 * unique name.
 * @throws RankzeroError NO_SUCH_RUN, naming what is there; USAGE, naming what it may mean; NOT_READABLE.
 */
export function findRun(dir: string, run = 'latest'): FoundRun {
  if (isBucketUrl(run)) return findRun(parentInBucket(run), basename(run))
  if (run === 'latest' || isRunId(run)) sourceOf(dir).refresh(run)
  else if (isRunId(basename(run))) sourceOfRun(run).refresh(basename(run))
  if (isRunId(run) && atPath(dir, run) === null) awaitStartingRun(dir, run)
  const found = atPath(dir, run) ?? amongRuns(dir, run)
  mustBeReadable(found.dir)
  return found
}

function parentInBucket(url: string): string {
  try {
    return localDirOf(dirname(url))
  } catch (error) {
    throw new RankzeroError('USAGE', `cannot use ${url}: ${messageOf(error)}`,
      'specify s3://BUCKET/PREFIX/RUN')
  }
}

function atPath(dir: string, run: string): FoundRun | null {
  const below = resolve(dir, run)
  const paths = run === 'latest' ? [below] : [below, resolve(run)]
  const path = paths.find((one) => isRun(one, run.includes('/') || isRunId(run)))
  return path === undefined ? null : foundAt(path)
}

/** The failure of a job that was to resume a run is outdated once another job has resumed it. */
function latestOf(runs: readonly FoundRun[]): FoundRun | undefined {
  const last = runs.at(-1)
  const failure = last === undefined || runs.length === 1 ? null : readStatus(last.dir)
  const resumed = runs.findLast(({ run }) => run === failure?.inPlaceOf)
  if (failure === null || resumed === undefined) return last
  const launches = readStatus(resumed.dir)?.launches ?? []
  return launches.some(({ startedAt }) => startedAt > failure.startedAt) ? resumed : last
}

function amongRuns(dir: string, run: string): FoundRun {
  const runs = run === 'latest' ? listLocalRuns(dir) : listRuns(dir)
  const found = run === 'latest' ? latestOf(runs) : byWord(run, runs, resolve(dir))
  if (found !== undefined) return found
  if (runs.length === 0) throw noRuns(dir)
  const names = runs.slice(-3).map((one) => one.run).reverse().join(', ')
  const close = nearest(run, withLabels(runs, resolve(dir)).flatMap(([, { name }]) => name || []))
  const hint = close === null ? '' : ` (did you mean ${JSON.stringify(close)}?)`
  throw new RankzeroError('NO_SUCH_RUN', `no run ${JSON.stringify(run)} in ${resolve(dir)}${hint}`,
    `specify a run ID, its prefix or suffix, a key, a name, a run directory or "latest"; `
    + `recent runs: ${names}`)
}

/** A run that a word selects, and as what. */
export interface Meaning {
  found: FoundRun
  as: string
}

/** An exact name or key wins over a part of an ID. @throws RankzeroError USAGE. */
function byWord(word: string, runs: readonly FoundRun[], parent: string): FoundRun | undefined {
  const byLabel = runs.some(({ run }) => run === word) ? [] : labelMeanings(word, runs, parent)
  return soleMeaning(word, byLabel, parent) ?? onlyOne(word, runs, parent) ?? ofAlias(word, runs, parent)
}

/** A drop-in's `run.id` may be only an alias, as in the trial of a sweep. */
function ofAlias(word: string, runs: readonly FoundRun[], parent: string): FoundRun | undefined {
  const meanings = [...newestByKey(word, runs, parent, true)]
    .map(([project, found]) => ({ found, as: `ID in project ${project}` }))
  return soleMeaning(word, meanings, parent)
}

/**
 * What a key means: in each project, the newest run that has it. `runs` are oldest first.
 * @param byAlias Whether a run that has it as an alias counts too.
 */
export function newestByKey(
  key: string, runs: readonly FoundRun[], parent: string, byAlias = false,
): Map<string, FoundRun> {
  const labeled = withLabels(runs, parent).map(([found, labels]): [FoundRun, Labels] =>
    [found, byAlias && labels.aliases?.includes(key) === true ? { ...labels, key } : labels])
  return newestOf(key, labeled)
}

function newestOf(key: string, labeled: readonly [FoundRun, Labels][]): Map<string, FoundRun> {
  const newest = new Map<string, FoundRun>()
  for (const [found, labels] of labeled) {
    if (labels.key === key && !existsSync(unusedPath(found.dir))) newest.set(labels.project, found)
  }
  return newest
}

/** The newest run of each project with this key, and the runs with this name. */
export function labelMeanings(label: string, runs: readonly FoundRun[], parent: string): Meaning[] {
  const labeled = withLabels(runs, parent)
  const keyed = [...newestOf(label, labeled)]
    .map(([project, found]) => ({ found, as: `key in project ${project}` }))
  const named = labeled.flatMap(([found, labels]) => {
    // The earlier runs of a key often have it as their name too.
    if (labels.name !== label || labels.key === label) return []
    return { found, as: `name in project ${labels.project}` }
  })
  return [...keyed.reverse(), ...named.reverse()]
}

/** Undefined if there is none. @throws RankzeroError USAGE if they are different runs. */
export function soleMeaning(word: string, all: readonly Meaning[], parent: string): FoundRun | undefined {
  const byRun = new Map<string, Meaning>()
  for (const meaning of all) if (!byRun.has(meaning.found.run)) byRun.set(meaning.found.run, meaning)
  if (byRun.size <= 1) return all[0]?.found
  const listed = [...byRun.values()].slice(0, NAMED_MAX).map(({ found, as }) => `${found.run} (${as})`)
  const more = byRun.size > NAMED_MAX ? `, and ${byRun.size - NAMED_MAX} more` : ''
  throw new RankzeroError('USAGE',
    `${JSON.stringify(word)} means ${byRun.size} runs in ${parent}: ${listed.join(', ')}${more}`,
    'specify the full run ID')
}

export function noRuns(dir: string): RankzeroError {
  const what = existsSync(dir) || isBucketDir(dir) ? 'no runs in' : 'no such directory:'
  return new RankzeroError('NO_SUCH_RUN', `${what} ${resolve(dir)}`,
    'set --dir or RANKZERO_DIR to the directory that contains the runs')
}

/**
 * The run that a part of its id means; undefined: none. Where one run has several directories, it is the one
 * with the run's own name. @throws RankzeroError USAGE: the part fits several.
 */
export function onlyOne<Run extends { run: string; dir?: string }>(
  part: string, runs: readonly Run[], where: string,
): Run | undefined {
  const fits = runs.filter(({ run }) => run.startsWith(part) || run.endsWith(part))
  const exact = fits.filter(({ run, dir }) => dir === undefined || basename(dir) === run)
  const ids = new Set(fits.map(({ run }) => run))
  if (fits.length <= 1) return fits[0]
  if (ids.size === 1 && exact.length === 1) return exact[0]
  const isOne = ids.size === 1
  const names = isOne ? fits.map(({ run, dir }) => dir ?? run) : [...ids]
  const listed = names.reverse().slice(0, NAMED_MAX).join(', ')
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : ''
  const what = `${names.length} ${isOne ? 'directories' : 'runs'} in ${where}`
  throw new RankzeroError('USAGE', `${JSON.stringify(part)} matches ${what}: ${listed}${more}`,
    isOne ? 'specify the run directory' : 'specify more characters of the run ID')
}

/** Parent of the run directories that a found run lives in. */
export const parentOf = (found: FoundRun): string => dirname(found.dir)
/** … and what it was when an aggregator last worked in it. */
export const formerOf = ({ dir }: FoundRun): string => dirname(readEndpoint(dir)?.dir ?? dir)
/** RUN as a person types it for a found run, with --dir for its parent. */
export const nameOf = (found: FoundRun): string => basename(found.dir)
