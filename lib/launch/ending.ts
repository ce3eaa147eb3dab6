/** A supervisor's waits after COMMAND has exited: for its node's data, and for the end of each run. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { guestPrefix, isBucketDir } from '../base/bucket-dir.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { ask } from '../base/subprocess.ts'
import { plural, say } from '../base/terminal.ts'
import { END_POLL_MS } from '../delivery/limits.ts'
import { readEndpoint } from '../ledger/run-directory.ts'
import { isPodSource, peerMeeting } from '../rank/index.ts'
import { isManaged, type Exit } from './core-outcome.ts'
import { reportAgent } from './daemons.ts'
import { awaitDelivered, awaitEnd, isUnused, removeUnused, reportLeft } from './finish.ts'
import { awaitedRun, type AwaitedRun } from './launcher-api/core-result.ts'
import { STOPPED_WAIT_MS } from './limits.ts'
import type { JobContext } from './part.ts'
import type { Parts } from './parts.ts'
import type { JobSignals } from './signals/job-signals.ts'
import { isInitProcess } from './signals/signals.ts'

export class Ending {
  /** By rendezvous ID. */
  readonly #awaited = new Map<string, AwaitedRun>()
  /** Runs that the script has left for another, or that were deleted. */
  readonly #dropped = new Set<string>()
  readonly #context: JobContext
  readonly #parts: Parts
  readonly #signals: Pick<JobSignals, 'first' | 'failedBefore'>

  constructor(context: JobContext, parts: Parts, signals: Pick<JobSignals, 'first' | 'failedBefore'>) {
    this.#context = context
    this.#parts = parts
    this.#signals = signals
  }

  /** The job's runs, as far as `wait` has seen them. */
  runs(): AwaitedRun[] {
    const { run, runs, name } = this.#context
    const all = [{ meeting: run.meeting, run: name.id }, ...runs.later.values()]
      .filter(({ meeting }) => !this.#dropped.has(meeting))
      .map(({ meeting, run: id }) => this.#awaited.get(meeting) ?? awaitedRun({ meeting, id }, null))
    // A script can end a run and resume it. Its last end counts.
    return [...new Map(all.map((one) => [one.run.id ?? one.meeting, one])).values()]
  }

  /** A peer without a head logs to its own run, which must not end before that data has arrived. */
  async settlePeers(): Promise<void> {
    const {
      peers,
      run,
      before,
      options: { env, dir },
    } = this.#context
    await peers?.settle(this.#patienceMs() / 2)
    if (peers?.isPeer !== true || peers.joined !== null) return
    await awaitDelivered({ env, dir, meeting: peerMeeting(run.meeting) }, before, this.#patienceMs())
  }

  /** How long a pod waits for the others. The other half of the exit timeout is for the backends. */
  podPatience(): { patienceMs?: number } {
    const { among, options, run } = this.#context
    const isPod =
      isPodSource(among.sizes.launcher) ||
      isInitProcess() ||
      options.env['KUBERNETES_SERVICE_HOST'] !== undefined
    const patienceMs = Math.round(this.#patienceMs() / 2)
    return isPod && !run.guest && patienceMs > 0 ? { patienceMs } : {}
  }

  /** Returns once everything is delivered, or the exit timeout has passed. */
  async wait(exits: readonly Exit[]): Promise<void> {
    const { run, runs, peers, name } = this.#context
    const until = monotonicMs() + this.#patienceMs()
    const later = [...runs.later.values()].filter(({ isGuest }) => isGuest || run.guest)
    const first = run.guest ? run.meeting : peers?.joined && peerMeeting(run.meeting)
    if (first) await this.#awaitDelivery([first, ...later.map(({ meeting }) => meeting)], until)
    if (!run.guest || name.isApart) await this.#awaitRuns(exits, until)
    await this.#parts.afterEnd(until)
  }

  async #awaitDelivery(meetings: readonly string[], until: number): Promise<void> {
    const {
      run,
      runs,
      peers,
      name,
      place,
      before,
      options: { env, dir },
    } = this.#context
    for (const meeting of meetings) {
      const patienceMs = Math.max(0, until - monotonicMs())
      const left = await awaitDelivered({ env, dir, meeting }, before, patienceMs, this.#parts.uploads.leftMs)
      name.learn()
      runs.name()
      const id = runs.later.get(meeting)?.run ?? peers?.joined ?? name.id
      const unseen = awaitedRun({ meeting, id }, null)
      if (left === 0) this.#awaited.set(meeting, { ...unseen, run: { ...unseen.run, pending: [] } })
      if (left !== 0) reportAgent(place, run.meeting, runs.beat())
      reportLeft(left, id, dir)
    }
  }

  /** COMMAND's exits belong to the last run. */
  async #awaitRuns(exits: readonly Exit[], until: number): Promise<void> {
    const left = (): number => Math.max(0, until - monotonicMs())
    const [{ run, runs, name, options }, parts] = [this.#context, this.#parts]
    const { first: signal, failedBefore } = this.#signals
    const later = [...runs.later.values()].filter(({ isGuest }) => !isGuest)
    const meetings = [run.meeting, ...runs.later.keys()]
    const job = { dir: options.dir, meetings }
    const first = await awaitEnd((ms) => name.dir(ms), left(), meetings, run.joined, parts.uploads.leftMs)
    const unused = (await isUnused(first)) ? first : null
    this.#awaited.set(run.meeting, awaitedRun({ meeting: run.meeting, id: name.id }, first, options.role))
    if (later.length > 0 && (unused ?? runs.isWithdrawn)) this.#dropped.add(run.meeting)
    await parts.runEnded({
      ...job,
      run: name.id ?? '',
      meeting: run.meeting,
      status: first,
      exits: later.length > 0 ? [] : exits,
      signal,
      failedBefore,
      lockless: run.lockless,
      isFirst: true,
      isUnused: unused !== null,
    })
    for (const one of later) {
      for (runs.name(); one.run === null && left() > 0; runs.name()) await sleep(END_POLL_MS)
      const { run: id, meeting } = one
      if (id === null) continue
      const dir = runDirOf(options.dir, id, meeting)
      if (await this.#wasDeleted(dir, meeting, left())) {
        this.#dropped.add(meeting)
        continue
      }
      const status = await awaitEnd(async () => dir, left(), meetings, false, parts.uploads.leftMs)
      // A sweep may end its runs faster than they are stored. After a signal, the time is not ours to extend.
      if (status?.state === 'ended' && signal === null) until = monotonicMs() + this.#patienceMs()
      this.#awaited.set(meeting, awaitedRun({ meeting, id }, status, options.role))
      await parts.runEnded({
        ...job,
        run: id,
        meeting,
        status,
        exits: one === later.at(-1) ? exits : [],
        signal: null,
        failedBefore: null,
        isFirst: false,
        isUnused: false,
      })
    }
    if (unused !== null) {
      // The watchdog would take the missing directory for a crash, and create the run again.
      parts.unwatch()
      await removeUnused(unused, options.cli)
    }
    const nameless = later.filter((one) => one.run === null).length
    if (nameless > 0) {
      say(
        `the data of ${plural(nameless, 'later run')} is still pending on this node; deliver it ` +
          `with: rankzero sync --all --dir ${options.dir}`,
      )
    }
  }

  /** A trial can be deleted while its job goes on. One that was never stored has its data on this node. */
  async #wasDeleted(runDir: string, meeting: string, ms: number): Promise<boolean> {
    const { env, dir } = this.#context.options
    const isGone = async (): Promise<boolean> => (await ask(['test', '-e', runDir], ms))?.status === 1
    if (!(await isGone())) return false
    // Its first records may be stored between the two checks.
    return (await awaitDelivered({ env, dir, meeting }, new Set(), 0)) === 0 && (await isGone())
  }

  /** Whoever stops the tasks of a job soon kills those that remain. The agent and aggregator go on. */
  #patienceMs(): number {
    const { env, exitTimeoutMs } = this.#context.options
    const isStopped = this.#signals.first !== null && isManaged(env)
    return isStopped ? Math.min(exitTimeoutMs, STOPPED_WAIT_MS) : exitTimeoutMs
  }
}

/** A script that joins a run in a bucket with another role has a run directory of its own. */
function runDirOf(dir: string, run: string, meeting: string): string {
  const names = isBucketDir(dir) ? readdirSync(dir).filter((name) => name.startsWith(guestPrefix(run))) : []
  return join(dir, names.find((name) => readEndpoint(join(dir, name))?.meeting === meeting) ?? run)
}
