/**
 * The rendezvous IDs of a job's runs, and digests of their names. Pure.
 *
 * Each launch has a base (placement.ts), which is the ID of its first run. After `end()`, each further run
 * has an ID made from the base and its number, so the k-th runs of all ranks meet without asking each other.
 */
import { sha256 } from './sha256.ts'

/** A run that a process of this node has begun or ended. */
export interface JobRun {
  /** See `RunClaim`. */
  claim?: string
  base: string
  /** From 0. */
  nth: number
  meeting: string
  /** The run that `init()` has found or reserved; absent or null: the aggregator chooses the ID. */
  runId?: string | null
  rank: number
  world: number
  pid: number
  /** What started the process: a next job may have the same base. */
  launch: string
  /** See `namedOf`. */
  named: string
  /** The process has ended its run, with this status; absent or null: it begins it. */
  exit?: number | null
  /** The process has failed after it had ended its run well. */
  failed?: boolean
  /** No other node takes part in the run. */
  local?: boolean
  /** The run belongs to the head of this peer (peers.ts). */
  guest?: boolean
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

/** One digest of `namedOf`; null if that part was not given. */
export function partOf(named: string, part: 'project' | 'name' | 'key'): string | null {
  const found = named.split('.')[['project', 'name', 'key'].indexOf(part)]
  return found === undefined || found === NONE ? null : found
}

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
