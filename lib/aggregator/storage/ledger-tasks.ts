/**
 * Work that reads the ledger and appends its result, such as resolving rewinds, or recomputing last and
 * best values. It reads in short slices and pauses between readings, so that no acknowledgement is late.
 */
import { setImmediate } from 'node:timers/promises'
import { InvariantError } from '../../base/assert.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { Notice } from '../../journal/notices.ts'
import { NotFetched, whenFetched } from '../../ledger/fetcher.ts'
import type { EntryDraft } from '../../ledger/index.ts'
import { countOverwrites, needsCounting } from '../../query/overwrites.ts'
import { checkCut } from '../../query/rewind/core-check.ts'
import { nextRewind, noteOf, resolveRewind } from '../../query/rewind/index.ts'
import { findNeeded, neededNote, scriptMetricsOf } from '../../query/rewind/needed.ts'
import { summarize } from '../../query/summaries.ts'
import type { Candidate } from '../../state/rewinds/candidates.ts'
import { NO_CUT } from '../../state/rewinds/cuts.ts'
import type { State } from '../../state/index.ts'
import type { CutBody, Notes, RetrainingBody } from '../../state/types.ts'
import type { Committer } from '../commit.ts'
import { SUMMARY_PART_MAX, SUMMARY_REST_MS, SUMMARY_SLICE_MS, TASK_RETRY_MS } from '../limits.ts'
import type { Part } from '../part.ts'

export interface TaskOptions {
  state: State
  committer: Committer
  clock: () => number
  report: (line: string) => void
}

interface Task {
  /** For an error message. */
  what: string
  /** How many readings are needed. */
  due: () => number
  /** Whether rows wait for it, so that it must not rest. */
  isUrgent: () => boolean
  read: () => Generator<void, EntryDraft[]>
}

export class LedgerTask implements Part {
  readonly #options: TaskOptions
  readonly #task: Task
  #reading: Promise<void> | null = null
  #restUntil = 0
  #isClosed = false
  /** Until then it waits for a bucket that is unavailable, by the monotonic clock. */
  #deadline = Infinity

  constructor(options: TaskOptions, task: Task) {
    this.#options = options
    this.#task = task
  }

  tick(isEnding: boolean): void {
    if (isEnding) return
    if (monotonicMs() >= this.#restUntil || this.#task.isUrgent()) this.#start()
  }

  /** At the end of the run: the final status must have the final values. */
  async finish(): Promise<void> {
    this.#deadline = 0
    await this.#reading
    this.#start()
    await this.#reading
  }

  /** `finish`, and again after a read error until `deadline`, by the monotonic clock. */
  async finishAll(deadline: number): Promise<void> {
    await this.finish()
    while (this.#task.due() > 0 && !this.#isClosed && monotonicMs() < deadline) {
      await sleep(TASK_RETRY_MS)
      await this.finish()
    }
  }

  /** `finish`, and again for as long as each reading appends something. */
  async catchUp(): Promise<void> {
    const { state } = this.#options
    for (let pos = -1; pos < state.pos && this.#task.due() > 0;) {
      pos = state.pos
      await this.finish()
    }
  }

  close(): void {
    this.#isClosed = true
  }

  #start(): void {
    if (this.#reading !== null || this.#task.due() === 0) return
    const begun = monotonicMs()
    this.#reading = this.#readAll()
      .catch((error) => this.#options.report(`cannot ${this.#task.what}: ${messageOf(error)}`))
      .finally(() => {
        this.#reading = null
        this.#restUntil =
          monotonicMs() + Math.max(SUMMARY_REST_MS, (monotonicMs() - begun) / SUMMARY_PART_MAX)
      })
  }

  async #readAll(): Promise<void> {
    for (let left = this.#task.due(); left > 0 && this.#task.due() > 0; left--) {
      await whenFetched(
        () => this.#read(),
        () => !this.#isClosed && monotonicMs() < this.#deadline,
      )
    }
  }

  async #read(): Promise<void> {
    const { committer } = this.#options
    const reading = this.#task.read()
    for (let until = monotonicMs() + SUMMARY_SLICE_MS; !this.#isClosed;) {
      const { done, value: drafts } = reading.next()
      if (done === true) {
        const committed = drafts.map(
          (draft) => new Promise<void>((resolve) => committer.push(draft, resolve)),
        )
        await Promise.all(committed)
        return
      }
      if (monotonicMs() < until) continue
      await setImmediate()
      until = monotonicMs() + SUMMARY_SLICE_MS
    }
  }
}

/** A reading whose result is one note. */
export function* asNote<Kind extends keyof Notes>(
  { clock }: TaskOptions,
  kind: Kind,
  reading: Generator<void, Notes[Kind]>,
): Generator<void, EntryDraft[]> {
  const body = yield* reading
  return [{ type: 'note', kind, body, at: clock() }]
}

/** After closed rows have changed (state/rows/summaries.ts). */
export const summarizer = (options: TaskOptions): LedgerTask =>
  new LedgerTask(options, {
    what: 'recompute last and best values',
    due: () => Math.min(1, options.state.summaries.stale.size),
    isUrgent: () => false,
    read: () => asNote(options, 'summary', summarize(options.committer.ledger, options.state)),
  })

export const overwriteCounter = (options: TaskOptions): LedgerTask =>
  new LedgerTask(options, {
    what: 'count the replaced values',
    due: () => Number(needsCounting(options.state)),
    isUrgent: () => false,
    read: () => asNote(options, 'overwrites', countOverwrites(options.committer.ledger, options.state)),
  })

/** `notices` gets one line for each rewind that has something to say. */
export function rewinder(options: TaskOptions, notices: Notice[]): LedgerTask {
  const { state, committer } = options
  const tell = (id: string, line: string | undefined): void => {
    if (line !== undefined && !notices.some((one) => one.id === id))
      notices.push({ id, line: printable(line) })
  }
  function* read(): Generator<void, CutBody> {
    const [rewind, { pos }] = [nextRewind(state), state]
    try {
      const body = yield* resolveRewind(committer.ledger, state, rewind)
      checkCut(state, rewind, body.cut)
      if (rewind.resolved?.cut.line === undefined) tell(`rewind:${body.instance}:${body.seq}`, body.cut.line)
      return body
    } catch (error) {
      if (error instanceof InvariantError) {
        const line =
          `cannot rewind the run: ${error.message}. No data is lost, but the steps after the checkpoint ` +
          'stay in the run. Please report this bug.'
        options.report(line)
        tell(`rewind:${error.message}`, line)
        // Retries would fail too, and hold up the later rewinds, the rows that wait for them, and the exit.
        return noteOf(rewind, pos, { ...NO_CUT, line })
      }
      if (rewind.resolved !== null || error instanceof NotFetched) throw error
      tell(
        'rewind',
        `cannot rewind the run: ${messageOf(error)}. The discarded steps stay until a retry succeeds.`,
      )
      // Rows close again once there is a note, and one of position 0 is outdated from the start.
      return noteOf(rewind, 0, NO_CUT)
    }
  }
  function* readNeeded(candidate: Candidate): Generator<void, RetrainingBody> {
    const { pos } = state
    try {
      return yield* findNeeded(committer.ledger, state, candidate)
    } catch (error) {
      if (error instanceof NotFetched) throw error
      const line =
        `cannot tell whether training has resumed: ${messageOf(error)}. No data is lost, but the steps ` +
        'after the checkpoint may stay in the run. Check the disk of the run directory.'
      options.report(line)
      tell('retraining', line)
      // Rows wait for a note. With all metrics needed, only an exact repetition rewinds.
      return neededNote(candidate, pos, scriptMetricsOf(state, candidate))
    }
  }
  return new LedgerTask(options, {
    what: 'rewind the run',
    // A candidate may need a cut too.
    due: () => state.timeline.unresolved.size + 2 * state.timeline.candidates.due.size,
    isUrgent: () => state.timeline.awaitsCut,
    read() {
      const [candidate] = state.timeline.candidates.due.keys()
      return candidate ? asNote(options, 'retraining', readNeeded(candidate)) : asNote(options, 'cut', read())
    },
  })
}
