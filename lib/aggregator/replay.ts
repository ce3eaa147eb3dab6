/**
 * Rebuilds the state of a run from its newest snapshot and the ledger entries after it. Without a snapshot
 * that can take minutes, so a long replay publishes its progress, yields to the event loop, and holds the key
 * of the aggregator that it replaces.
 */
import { readChosen, writeChosen, type Backend } from '../backend/index.ts'
import { localBackend } from '../backend/local.ts'
import { openBackends, type Means } from '../backend/open.ts'
import { monotonicMs } from '../base/clock.ts'
import { openDerived } from '../derived/index.ts'
import { restoreState } from '../derived/snapshots.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import type { Ledger } from '../ledger/index.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { OPEN_ROWS_BYTES_MAX } from '../state/limits.ts'
import { REPLAY_CLOCK_ENTRIES, REPLAY_REPORT_MS, REPLAY_SLICE_MS } from './limits.ts'
import { acquireKey, type KeyHold } from '../lock/index.ts'
import { publishReplay, replayPath, sharedReplayPath, type ReplayProgress } from '../lock/replay.ts'
import { State } from '../state/index.ts'
import { decodeBatch } from '../wire/index.ts'
import { asideFor } from './storage/aside.ts'
import { withDiskFaults } from './storage/disk-fault.ts'
import type { KeyGuard } from './key-guard.ts'
import type { Loaded, Served } from './open.ts'
import type { AggregatorOptions } from './options.ts'

/** What an aggregator starts from. */
export interface Restored {
  /** Without its ledger if that could not be read to its end. */
  won: Served
  state: State
  /** Time of the newest entry (ms since the epoch); 0 if there is none. */
  latest: number
  backends: readonly Backend[]
  /** The backends other than `local`, as the ledger stores them. */
  chosen: string
}

/** Publishes replay progress, at most every REPLAY_REPORT_MS and only when it has changed. */
export class ReplayReporter {
  readonly #run: string
  readonly #paths: string[]
  #reportedAt = monotonicMs()
  #done: number | null = null

  constructor({ lockDir, parent, wide }: AggregatorOptions, { run, meeting, ledger }: Served) {
    const isShared = wide || ledger?.meta()['wide'] === 'true'
    this.#run = run
    this.#paths = [replayPath(lockDir, meeting), ...isShared ? [sharedReplayPath(parent, meeting)] : []]
  }

  /** Returns what was published, or null if no report was due. */
  report(done: number, total: () => number): ReplayProgress | null {
    if (done === this.#done || monotonicMs() - this.#reportedAt < REPLAY_REPORT_MS) return null
    this.#reportedAt = monotonicMs()
    this.#done = done
    const progress = { run: this.#run, done, total: total() }
    for (const path of this.#paths) publishReplay(path, progress)
    return progress
  }

  clear(): void {
    if (this.#done !== null) this.removeFiles()
    this.#done = null
  }

  /** Also those of an aggregator that was killed during its replay. */
  removeFiles(): void {
    for (const path of this.#paths) publishReplay(path, null)
  }
}

/** Opens the backends of a run and replays its ledger. A damaged ledger is set aside (aside.ts). */
export async function restore(
  options: AggregatorOptions, won: Served, { keys, drivers, names }: Loaded, guard: KeyGuard,
  choices: Means['choices'],
): Promise<Restored> {
  const { sealAfterMs, joinTimeoutMs } = options
  const { run, dir, ledger } = won
  const gate = won.lockServers && guard.gate
  const before = readChosen(ledger?.meta() ?? {})
  const startedAt = Number(ledger?.meta()['startedAt']) || undefined
  const means = { ...options, run, dir, startedAt, keys, gate, choices }
  const others = openBackends(drivers, before, names, means)
  const local = withDiskFaults(localBackend(dir), options, won)
  const backends = [local, ...others.backends]
  const stateOptions = {
    sealAfterMs, joinTimeoutMs, openRowsBytesMax: OPEN_ROWS_BYTES_MAX, decode: decodeBatch,
    // Also without a backend: `sync` may add one, which must get corrections at their place in the stream.
    amends: true,
    ascends: backends.some(({ rows }) => rows?.can.ascends === true), relayed: options.time != null,
  }
  const restored = (state: State): Restored =>
    ({ won, backends, chosen: writeChosen(others.chosen), latest: state.latestAt, state })
  if (ledger === null) return restored(new State(stateOptions))
  const reporter = new ReplayReporter(options, won)
  reporter.removeFiles()
  let hold = null as Promise<KeyHold | null> | null
  const onSlice = (done: number): void => {
    // Appending nothing returns the last position.
    const replaying = reporter.report(done, () => ledger.append([]))
    if (replaying === null) return
    options.tell({ replaying })
    hold ??= holdKey(options, won, backends)
  }
  try {
    const state = await whenFetched(() => restoreState(ledger, stateOptions))
    await whenFetched(() => replay(ledger, state, onSlice))
    // The parts of the aggregator read the manifest as they are created, and cannot wait for a download.
    await whenFetched(() => openDerived(ledger))
    return restored(state)
  } catch (error) {
    ledger.close()
    const aside = asideFor(dir, error)
    return { ...restored(new State(stateOptions)), won: { ...won, ledger: null, aside } }
  } finally {
    reporter.clear()
    // Without an end mark the key stays reserved for this run, whose session claims it next.
    if (hold !== null) (await hold)?.release()
  }
}

async function replay(ledger: Ledger, state: State, onSlice: (done: number) => void): Promise<void> {
  let done = state.pos
  let sliceEnd = monotonicMs() + REPLAY_SLICE_MS
  for (const entry of ledger.entries(state.pos + 1)) {
    state.apply(entry)
    if (++done % REPLAY_CLOCK_ENTRIES !== 0 || monotonicMs() < sliceEnd) continue
    onSlice(done)
    await new Promise((resolve) => setImmediate(resolve))
    sliceEnd = monotonicMs() + REPLAY_SLICE_MS
  }
}

/**
 * The key of a killed aggregator is free for other runs after KEY_FREE_MS, and the session can claim it only
 * after the replay. Null if the run had no key or has ended, or if the key is taken (the session says so).
 */
async function holdKey(
  { lockDir, job }: AggregatorOptions, { run, dir, meeting, lockServers }: Served,
  backends: readonly Backend[],
): Promise<KeyHold | null> {
  const last = readStatus(dir)
  if (last === null || last.state === 'ended' || last.key === run || last.reason !== null) return null
  return acquireKey({
    lockDir, run, dir, job: job ?? meeting, project: last.project, key: last.key, onCollision: 'fail',
    domains: backends.flatMap(({ domain }) => domain ?? []), servers: lockServers,
  }).catch(() => null)
}
