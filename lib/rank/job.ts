/**
 * Which run of its job a process belongs to. Pure: what others have begun is an argument.
 *
 * A job is what its processes meet by (meeting.ts): its base. The first run has the base for its meeting id,
 * each further one, after `end()`, a meeting id made from the base and its number: so all ranks that begin
 * their k-th run meet in the job's k-th run, without asking each other.
 * A program without a rank of its own that names an experiment of its own has a base of its own.
 * A process of world size 1 first claims its base (`meeting` ''). If another holds it, this one is a trial,
 * with a base of its own too.
 * A process that was started again, when its rank had begun more than the first run, never goes on in one of
 * those: nobody knows whether it repeats them or goes on behind them. It begins the job's next run, with the
 * other ranks that were started again (`again`).
 */
import { greatest } from '../base/extremes.ts'
import { sha256 } from './sha256.ts'

/** A run that a process of this node has begun, or is about to (`meeting` ''). */
export interface JobRun {
  base: string
  /** From 0. */
  nth: number
  meeting: string
  rank: number
  world: number
  pid: number
  /** What started the process: a next job may have the same base. */
  launch: string
  /** See `namedOf`. */
  named: string
  /** JobRun by a process that was started again in the middle of several runs. */
  again?: boolean
  /** The process has ended its run, with this status; absent or null: it begins it. */
  exit?: number | null
  /** Each role numbers its ranks from 0, so the rules below see the lines of one role. */
  role?: string
  /** See `configDigest`. */
  config?: string
  /** The ID of a worker thread. */
  thread?: number
}

/** In place of the digest of what was not named. */
const NONE = '-'

const digest = (...parts: string[]): string => sha256(parts.join('\0')).slice(0, 32)

/** What init() calls the experiment: a short digest each of project, name and key. */
export function namedOf(code: { project?: unknown; name?: unknown; key?: unknown }): string {
  return [code.project, code.name, code.key].map((text) =>
    text === undefined || text === null ? NONE : digest('named', String(text).trim()).slice(0, 8)).join('.')
}

/** Whether `mine` names something that `theirs` does not, or calls otherwise. */
export function namesAnother(mine: string, theirs: string): boolean {
  const others = theirs.split('.')
  return mine.split('.').some((part, i) => part !== NONE && part !== (others[i] ?? NONE))
}

/** Whether both name a key, and not the same one. */
export function namesAnotherKey(mine: string, theirs: string): boolean {
  const keys = [mine, theirs].map((named) => named.split('.').at(-1)).filter((key) => key && key !== NONE)
  return new Set(keys).size === 2
}

/** The processes that named the same run key before `pid` did, and have not ended their run. */
export function holdersOfKey(begun: readonly JobRun[], named: string, pid: number): number[] {
  const key = named.split('.').at(-1)
  const mine = begun.findIndex((one) => one.pid === pid)
  const same = begun.slice(0, mine < 0 ? undefined : mine)
    .filter((one) => key !== NONE && one.named.split('.').at(-1) === key)
  const exits = new Map(begun.map((one) => [one.pid, one.exit]))
  return [...new Set(same.map((one) => one.pid))].filter((holder) => exits.get(holder) == null)
}

/** Number of the run that a pool process joins: it never begins another. */
export const newestOf = (begun: readonly JobRun[], base: string): number =>
  begun.reduce((newest, one) => one.base === base ? Math.max(newest, one.nth) : newest, 0)

/** The meeting id of run number `nth`, from 0, of a base. */
export const laterMeeting = (base: string, nth: number): string =>
  nth === 0 ? base : digest('next', base, String(nth))

export const programBase = (job: string, named: string): string => digest('program', job, named)

export const trialBase = (job: string, who: string): string => digest('trial', job, who)

/** Of a config as plain JSON; '' if it is empty. */
export function configDigest(config: unknown): string {
  const sorted = (_: string, value: unknown): unknown =>
    typeof value !== 'object' || value === null || Array.isArray(value) ? value
      : Object.fromEntries(Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1))
  const text = JSON.stringify(config ?? {}, sorted)
  return text === '{}' ? '' : digest('config', text).slice(0, 12)
}

const authorOf = ({ pid, thread = 0 }: JobRun): string => `${pid} ${thread}`

/** The last line of each other process that has begun rank 0 of the base, or has claimed it before `mine`. */
export function holdersOf(lines: readonly JobRun[], mine: JobRun): JobRun[] {
  const claimed = lines.findLastIndex((one) => authorOf(one) === authorOf(mine) && one.meeting === '')
  // A claim is void once its process has gone elsewhere.
  const newest = new Map(lines.map((one, at) => [authorOf(one), at]))
  const held = lines.filter((one, at) => one.base === mine.base && one.rank === 0
    && authorOf(one) !== authorOf(mine)
    && (one.meeting !== '' || (claimed < 0 || at < claimed) && newest.get(authorOf(one)) === at))
  return [...new Map(held.map((one) => [authorOf(one), one])).values()]
}

/** Whether a process that has exited ran another trial. Otherwise `mine` may be its restart. */
export const isNextTrial = (last: JobRun, mine: JobRun): boolean =>
  last.exit === 0 && ((mine.config ?? '') !== (last.config ?? '') || namesAnother(mine.named, last.named))

/** Whether a process without a rank of its own names another experiment than the first of its base. */
export function isOwnProgram(begun: readonly JobRun[], base: string, named: string): boolean {
  const first = begun.find((one) => one.base === base)
  return first !== undefined && namesAnother(named, first.named)
}

/** Number of the run that a process begins with, and whether it goes on in the middle of several. */
export function firstOf(
  begun: readonly JobRun[], base: string, me: { rank: number; pid: number; restarted: boolean },
): { nth: number; again: boolean } {
  const runs = begun.filter((one) => one.base === base && one.meeting !== '' && one.exit == null)
  const newest = greatest(runs.map(({ nth }) => nth), 0)
  const last = runs.findLastIndex(({ rank, pid }) => rank === me.rank && pid !== me.pid)
  if (newest === 0 || !(last >= 0 || me.restarted)) return { nth: 0, again: false }
  const wave = runs.slice(last + 1).find(({ again }) => again)
  return { nth: wave?.nth ?? newest + 1, again: true }
}

/** Number of the run with which a program of its own begins: after one that ended well, the next. */
export function programRun(
  begun: readonly JobRun[], base: string, me: { rank: number; pid: number },
): number {
  const last = begun.findLast((one) =>
    one.base === base && one.meeting !== '' && one.rank === me.rank && one.pid !== me.pid)
  return last === undefined ? 0 : last.exit === 0 ? last.nth + 1 : last.nth
}

/** Whether another process of this rank has logged to this run, and `me` may not be its restart. */
export function cameBefore(
  begun: readonly JobRun[], meeting: string,
  me: { rank: number; pid: number; world?: number; config?: string; restarted?: boolean },
): boolean {
  const last = begun.findLast((one) => one.meeting === meeting && one.rank === me.rank && one.pid !== me.pid)
  if (last === undefined) return false
  return last.exit === 0 || me.world === 1 && !me.restarted && (last.config ?? '') !== (me.config ?? '')
}
