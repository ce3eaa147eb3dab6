/** The launches of a run, and what each has changed. Pure. */

/** A difference between a launch and the earlier ones of its role. */
export interface LaunchChange {
  /** What has changed. */
  kind: 'config' | 'commit' | 'patch' | 'command' | 'ranks' | 'user'
  /** For `config`, the hyperparameter, with dots between nested names. Otherwise the same as `kind`. */
  name: string
  /** The earlier value. Absent if there was none. */
  from?: unknown
  /** The new value. Absent if there is none. */
  to?: unknown
}

/** One start of the ranks of a role. */
export interface LaunchRecord {
  /** The role of its ranks. */
  role: string
  /** Its number within the role, from 1. */
  launch: number
  /** Its world size. */
  ranks: number
  /** When it started, in ms since the epoch. */
  startedAt: number
  /** The first step of the metrics that have the widest range of steps; null if it has logged none. */
  firstStep: number | null
  /** A final status, such as `failed`; null while it runs. */
  ending: string | null
  /** The hyperparameters that it has passed. If ranks disagree, those of the lowest. */
  config: Record<string, unknown>
  /** The command of its lowest rank; null if it is unknown. */
  command: string | null
  /** Its git commit; null if it is unknown. */
  commit: string | null
  /** The file of the run directory that has its uncommitted changes, or null. */
  patch: string | null
  /** Its login name; null if it is unknown. */
  user: string | null
  /** What differs from the earlier launches. An omitted hyperparameter or an unknown fact is no change. */
  changes: LaunchChange[]
}

const COMMIT_CHARS = 7
const VALUE_CHARS_MAX = 60

/** Whether a curve may differ because of it. A resume alone often changes the command. */
export const changesTraining = ({ kind }: LaunchChange): boolean =>
  ['config', 'commit', 'patch'].includes(kind)

/** As in `lr: 0.1 → 0.01`. */
export function changeText({ kind, name, from, to }: LaunchChange): string {
  if (kind === 'patch') return `uncommitted changes: ${!from ? 'added' : !to ? 'removed' : 'different'}`
  const [before = '', after = ''] = [from, to].map((value) => {
    const text = value === undefined ? '(none)' : kind === 'config' ? JSON.stringify(value) : String(value)
    return kind === 'commit' ? text.slice(0, COMMIT_CHARS) : text
  })
  // Long values mostly differ near their end.
  let common = 0
  while (common < before.length && before[common] === after[common]) common++
  const isLong = Math.max(before.length, after.length) > VALUE_CHARS_MAX
  const start = isLong ? Math.max(0, common - VALUE_CHARS_MAX / 3) : 0
  const end = start + VALUE_CHARS_MAX
  const cut = (text: string): string =>
    (start > 0 ? '…' : '') + text.slice(start, end) + (text.length > end ? '…' : '')
  return `${name}: ${cut(before)} → ${cut(after)}`
}

/** As in `launch 2 from step 4,000`. */
export function launchTitle(one: Pick<LaunchRecord, 'launch'> & Partial<LaunchRecord>): string {
  const from = one.firstStep == null ? '' : ` from step ${one.firstStep.toLocaleString('en-US')}`
  return `launch ${one.launch}${from}`
}
