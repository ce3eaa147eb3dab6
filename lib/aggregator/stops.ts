/** Passes stop requests on to the agents, in the replies to their heartbeats. */
import { existsSync, rmSync } from 'node:fs'
import { flushMsOf } from '../base/cadence.ts'
import { monotonicMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Notice } from '../journal/notices.ts'
import { writeJson } from '../ledger/json-file.ts'
import { readersOf } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { answerPath, requestPath } from '../lock/requests.ts'
import { StopMark, type StopAnswer } from '../record/stop.ts'
import { liveWorkers, marksOfRequests, stoppableWorkers } from '../state/stops.ts'
import { REQUESTS_POLL_MS, STOP_REQUEST_POLL_MS } from './limits.ts'
import type { Part } from './part.ts'
import type { PartsContext } from './parts-context.ts'

type Options = Pick<PartsContext, 'dir' | 'state' | 'meeting' | 'clock' | 'report' | 'outboxes' | 'lifetime'>

export class Stops implements Part {
  readonly notices: Notice[] = []
  readonly #options: Options
  readonly #hasJob: boolean
  /** By instance. */
  readonly #marks = new Map<string, number>()
  #checkedAt = -Infinity
  #lastEvent: unknown
  #isInUse = false
  /** A `rankzero stop`, and the ranks that lived when it came. Its file stays until it is answered. */
  #request: { at: number; workers: Set<string>; confirmers: Set<string> } | null = null
  /** The backend whose tracker has made that request too, or alone. */
  #requester: string | undefined

  /** @param hasJob False for `sync` and a relay, which cannot pass a tracker's request on. */
  constructor(options: Options, hasJob: boolean) {
    this.#options = options
    this.#hasJob = hasJob
    // Before any process joins, so that a file that an earlier job has left reaches none of this one.
    this.#checkForRequest()
  }

  get isBusy(): boolean {
    return this.#request !== null
  }

  /** @returns The field of a heartbeat's reply. */
  marksFor(instances: readonly { instance: string }[]): { stops: [string, number][] } | undefined {
    // A request reaches the ranks only in such a reply, so this is the moment to look for one.
    if (this.#isInUse && this.#request === null && this.#checkForRequest(STOP_REQUEST_POLL_MS)) this.poll()
    if (this.#marks.size === 0) return undefined
    const stops = instances.flatMap(({ instance }): [string, number][] => {
      const mark = this.#marks.get(instance)
      return mark === undefined ? [] : [[instance, mark]]
    })
    return stops.length === 0 ? undefined : { stops }
  }

  /** An agent has marked these journals. One is enough, since the ranks' collective tells the others. */
  confirm(instances: readonly string[]): void {
    if (instances.some((instance) => this.#request?.confirmers.has(instance))) this.#answer(true)
  }

  poll(): void {
    const { state, meeting } = this.#options
    if (state.events.at(-1) !== this.#lastEvent) {
      this.#lastEvent = state.events.at(-1)
      this.#isInUse ||= stoppableWorkers(state).length > 0
      for (const [instance, mark] of marksOfRequests(state, meeting)) this.#marks.set(instance, mark)
    }
    if (this.#request === null) this.#checkForRequest(REQUESTS_POLL_MS)
    if (this.#hasJob) this.#requester ??= this.#options.outboxes.takeStopRequests()[0]
    if (this.#request === null && this.#requester !== undefined) this.#open()
    if (this.#request === null) return
    const { at, workers } = this.#request
    const confirmers = new Set(stoppableWorkers(state).filter((instance) => workers.has(instance)))
    this.#request.confirmers = confirmers
    if (confirmers.size > 0) for (const instance of workers) this.#marks.set(instance, StopMark.requested)
    // The record of a first call may still be on its way.
    else if (monotonicMs() - at > REQUESTS_POLL_MS + flushMsOf(state.worldSize())) this.#answer(false)
  }

  beforeEnd(): void {
    if (this.#request === null) this.#checkForRequest()
    if (this.#request !== null) this.#answer(false)
  }

  /** Whether it has found one. It does not look if the last check is younger than `restMs`. */
  #checkForRequest(restMs = 0): boolean {
    const [{ dir }, now] = [this.#options, monotonicMs()]
    if (now - this.#checkedAt < restMs) return false
    this.#checkedAt = now
    if (!existsSync(requestPath(dir, 'stop'))) return false
    this.#open()
    return true
  }

  #open(): void {
    const workers = new Set(liveWorkers(this.#options.state))
    this.#request = { at: monotonicMs(), workers, confirmers: new Set() }
  }

  /** Nobody reads the answer to a tracker's request, so it goes to the job's stderr. */
  #announce({ at, isDelivered }: StopAnswer): void {
    if (this.#requester === undefined) return
    const result = isDelivered
      ? 'so should_stop() now returns true'
      : 'but no live rank has called should_stop(), so the job continues; signal the job to stop it'
    const line = `backend ${this.#requester}: the run was stopped in the tracker, ${result}`
    this.#requester = undefined
    this.notices.push({ id: `stop:${at}`, line })
    this.#options.lifetime.emit('deliveryChanged')
  }

  #answer(isDelivered: boolean): void {
    const { dir, clock, report } = this.#options
    const answer: StopAnswer = { at: clock(), isDelivered }
    this.#request = null
    this.#announce(answer)
    try {
      rmSync(requestPath(dir, 'stop'), { force: true })
      writeJson(answerPath(dir, 'stop'), answer, { mode: readersOf(ledgerPath(dir)) })
    } catch (error) {
      report(`cannot answer rankzero stop, which will time out: ${messageOf(error)}`)
    }
  }
}
