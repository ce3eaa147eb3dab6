/** Which findings come first, and when one is ready to be announced. Pure. */
import type { Finding, FindingLevel } from './diagnosis.ts'
import type { Failure } from './failure.ts'
import { DEFAULT_ROLE } from './index.ts'
import { FINDING_SETTLE_MS } from './limits.ts'
import type { RunStatus } from './run-status.ts'

/** In ascending order of severity. */
export const FINDING_LEVELS: readonly FindingLevel[] = ['info', 'warning', 'error']

/** A finding is announced only once, so its details and the other ranks of an alert get time to arrive. */
export const isSettled = ({ at, abortedAt }: Finding, now: number): boolean =>
  abortedAt !== undefined || now - at >= FINDING_SETTLE_MS

/** Identifies an announcement. A NaN is announced again when it ends the job, which can be much later. */
export const announcementId = ({ id, abortedAt }: Finding): string =>
  abortedAt === undefined ? id : `${id}:aborted`

/** Whether a later attempt has made up for this crash. One of unknown origin counts once all failures do. */
export function isRecovered({ kind, failure }: Finding, failed: readonly Failure[]): boolean {
  const own = failed.filter(({ host, pid }) => !failure || (host === failure.host && pid === failure.pid))
  return kind === 'crash' && own.length > 0 && own.every(({ recovered }) => recovered)
}

type Attempts = Pick<RunStatus, 'launches' | 'clocks' | 'failed' | 'findings' | 'status'>

/** Whether the role has been started again since then. A failure has the time of its own host. */
export function isRestarted(
  { role = DEFAULT_ROLE, at, host }: Pick<Failure, 'role' | 'at'> & { host?: string },
  { launches = [], clocks = [] }: Pick<RunStatus, 'launches' | 'clocks'>,
): boolean {
  const offset = clocks.find((one) => one.host === host)?.offsetMs ?? 0
  return launches.some((one) => one.role === role && one.startedAt > at + offset)
}

/** The failures that decide how the last attempt has ended, in the order of `failed`. */
export function lastFailures(status: Attempts): Failure[] {
  const open = status.failed.filter(({ recovered, tolerated }) => !recovered && tolerated !== true)
  const current = open.filter((one) => !isRestarted(one, status))
  // An attempt that fails before all of its ranks have started is no later launch, but has its own finding.
  const candidates = current.length === 0 && status.status === 'failed' ? open : current
  const culprits = (status.findings ?? []).flatMap(({ failure }) =>
    candidates.filter((one) => isSameProcess(one, failure)),
  )
  const [before, last] = [culprits.at(-2), culprits.at(-1)]
  const isNewAttempt = last !== undefined && before !== undefined && before.role === last.role
  return isNewAttempt ? candidates.slice(candidates.indexOf(last)) : candidates
}

const isSameProcess = (a: Failure, b: Failure | undefined): boolean => a.host === b?.host && a.pid === b.pid

/** What has followed a crash or a hang, if it is not how the last attempt has ended; otherwise ''. */
export function sequelOf(finding: Finding, status: Attempts): string {
  const { kind, failure } = finding
  if (isRecovered(finding, status.failed)) return 'the run recovered'
  if (kind !== 'crash' && kind !== 'hang') return ''
  const isListed = status.failed.some((one) => one.tolerated !== true && isSameProcess(one, failure))
  const isEarlier = isListed
    ? !lastFailures(status).some((one) => isSameProcess(one, failure))
    : isRestarted(failure ?? finding, status)
  return isEarlier ? 'the job was restarted' : ''
}

/** Open problems before resolved ones, then the higher level, diagnoses before alerts, and the newer. */
export function byUrgency(findings: readonly Finding[]): Finding[] {
  const weightOf = ({ resolvedAt, level, kind }: Finding): number =>
    (resolvedAt === undefined ? 6 : 0) + 2 * FINDING_LEVELS.indexOf(level) + Number(kind !== 'alert')
  return findings.toSorted((a, b) => weightOf(b) - weightOf(a) || b.at - a.at)
}
