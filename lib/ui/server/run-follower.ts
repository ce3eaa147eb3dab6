/**
 * Follows one run for all of its subscribers: charts, histograms, media and logs.
 *
 * It owns the run's ledger and the only loop that reads it. Subscribers take turns in short slices, so that a
 * long read delays neither the others nor the server. A subscriber reads only when a request asks for it.
 */
import { monotonicMs } from '../../base/clock.ts'
import { isUnavailable } from '../../base/errors.ts'
import type { Ledger } from '../../ledger/index.ts'
import { openToRead } from '../../query/index.ts'
import { UI_SLICE_MS } from '../limits.ts'

export interface Subscriber {
  /** Reads what is new since its last pass. It yields wherever it may be paused or abandoned. */
  read(ledger: Ledger): Generator<unknown, void>
}

interface Pass {
  subscriber: Subscriber
  /** Null until its first slice. */
  steps: Generator<unknown, void> | null
  waiters: { resolve: (isRead: boolean) => void; reject: (error: unknown) => void }[]
}

export class RunFollower {
  readonly #ledger: Ledger
  /** In the order of their turns. A subscriber has at most one that has started, and one that has not. */
  #passes: Pass[] = []
  #isRunning = false
  #isClosed = false
  /** If set, it has to be replaced. */
  interruption: unknown

  /** @throws RankzeroError LEDGER, DAMAGED. */
  constructor(dir: string) {
    this.#ledger = openToRead(dir)
  }

  /**
   * Resolves after a pass that starts after this call, since one in progress may miss the newest entries.
   * False: the follower was closed first.
   */
  catchUp(subscriber: Subscriber): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    return new Promise((resolve, reject) => {
      if (this.interruption instanceof Error) return reject(this.interruption)
      const waiting = this.#passes.find((pass) => pass.subscriber === subscriber && pass.steps === null)
      if (waiting === undefined)
        this.#passes.push({ subscriber, steps: null, waiters: [{ resolve, reject }] })
      else waiting.waiters.push({ resolve, reject })
      if (!this.#isRunning) void this.#run()
    })
  }

  /** Abandons all reading, and closes every file at once. */
  close(): void {
    this.#isClosed = true
    for (const { steps, waiters } of this.#passes.splice(0)) {
      steps?.return()
      for (const { resolve } of waiters) resolve(false)
    }
    this.#ledger.close()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#passes.length > 0) {
      const pass = this.#passes.find((one) => this.#mayRun(one))!
      this.#passes = this.#passes.filter((other) => other !== pass)
      try {
        if (this.#slice(pass)) for (const { resolve } of pass.waiters) resolve(true)
        else this.#passes.push(pass)
      } catch (error) {
        // A pass that a download has interrupted may leave its subscriber inconsistent.
        const others = isUnavailable(error) ? this.#passes.splice(0) : []
        for (const { reject } of [pass, ...others].flatMap(({ waiters }) => waiters)) reject(error)
        for (const { steps } of others) steps?.return()
        if (isUnavailable(error)) this.interruption = error
      }
      // Waiters take their results here, before the next pass changes them.
      await new Promise(setImmediate)
    }
    this.#isRunning = false
  }

  #mayRun({ subscriber, steps }: Pass): boolean {
    return steps !== null || !this.#passes.some((one) => one.subscriber === subscriber && one.steps !== null)
  }

  /** Returns whether the pass is complete. */
  #slice(pass: Pass): boolean {
    const steps = (pass.steps ??= pass.subscriber.read(this.#ledger))
    for (const end = monotonicMs() + UI_SLICE_MS; monotonicMs() <= end;) {
      if (steps.next().done === true) return true
    }
    return false
  }
}
