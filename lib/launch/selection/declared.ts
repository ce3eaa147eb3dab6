/** Keeps a second job out of a run whose nodes are declared, and tells undeclared nodes how to join. */
import { sleep, wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { WORLD_SIZE_MAX } from '../../base/limits.ts'
import { hostName, isRunning, procStart } from '../../base/platform.ts'
import { jsonAside } from '../../base/subprocess.ts'
import { say } from '../../base/terminal.ts'
import { addToJobLog, jobRunsPath, readJobLog, type SeatLine } from '../../journal/job-runs.ts'
import { statusPath } from '../../ledger/run-paths.ts'
import { KEY_FREE_MS } from '../../lock/limits.ts'
import { sharedPath } from '../../lock/meeting.ts'
import type { Endpoint, RunStatus } from '../../record/run-status.ts'
import type { DaemonPlace } from '../daemons.ts'
import { DECLARED_POLL_MS } from '../limits.ts'

export const DECLARE_NODES = 'pass --nodes N --node-rank I --head HOST to rankzero run on every node'

const NODE_ZERO_SCOPE = 'node 0'

/** @throws RankzeroError USAGE. */
export function integerOption(name: string, value: number, first: number, last = WORLD_SIZE_MAX): number {
  if (Number.isInteger(value) && value >= first && value <= last) return value
  const remedy = `pass a whole number from ${first} to ${last}`
  throw new RankzeroError('USAGE', `${name} is ${JSON.stringify(value)}`, remedy)
}

/** Before its command starts, an undeclared node cannot be told from a second job. */
export function withNodesAdvice(error: unknown): unknown {
  if (!(error instanceof RankzeroError)) return error
  const { code, message, remedy, detail } = error
  const { host = hostName() } = (detail?.['holder'] ?? {}) as { host?: string }
  if (host === hostName()) return error
  const advice = `${remedy}. If this is another node of that job, ${DECLARE_NODES}`
  return new RankzeroError(code, message, advice, { detail })
}

/**
 * A second job with the same address has the same rendezvous ID, so the lock on the key would admit it.
 * @throws RankzeroError COLLISION if the job has a live node 0 already, unless the caller `waits`.
 */
export async function claimNodeZero(
  place: DaemonPlace,
  { meeting, key, waits }: { meeting: string; key: string | null; waits: boolean },
  abort: AbortSignal,
): Promise<void> {
  for (let hasWarned = false; !abort.aborted; hasWarned = true) {
    const holder = localHolder(jobRunsPath(place.env, meeting)) ?? (await remoteHolder(place, meeting))
    if (holder === null) return
    const held = key === null ? 'this --head' : `run key '${key}'`
    const what = `${held} is held by a job whose node 0 is ${holder}`
    const remedy = 'wait for that job to end, choose another --key, or give each node its own --node-rank'
    if (!waits) throw new RankzeroError('COLLISION', what, remedy)
    if (!hasWarned) say(`${what}; waiting for it to end`)
    await sleep(DECLARED_POLL_MS)
  }
}

function localHolder(path: string): string | null {
  const live = (): SeatLine[] =>
    readJobLog<SeatLine>(path, NODE_ZERO_SCOPE).filter((one) => isRunning(one.pid, one.start))
  if (!live().some(({ pid }) => pid === process.pid)) {
    addToJobLog(path, { launch: NODE_ZERO_SCOPE, pid: process.pid, start: procStart(process.pid) })
  }
  const { pid } = live()[0] ?? process
  return pid === process.pid ? null : `process ${pid} on this host`
}

/** A lost node is replaced, so only a status that is still being written counts. */
async function remoteHolder({ dir }: DaemonPlace, meeting: string): Promise<string | null> {
  const head = await jsonAside<Endpoint>(sharedPath(dir, meeting), { own: true })
  if (head === null || head.hostname === hostName() || head.adopted === true) return null
  const read = (): Promise<RunStatus | null> => jsonAside<RunStatus>(statusPath(head.dir))
  const [first, begun] = [await read(), wallMs()]
  while (first?.state === 'live' && wallMs() - Math.min(begun, first.updatedAt) < KEY_FREE_MS) {
    await sleep(DECLARED_POLL_MS)
    const next = await read()
    if (next?.state !== 'live' || next.host !== head.hostname) break
    if (next.updatedAt !== first.updatedAt) return head.hostname
  }
  return null
}
