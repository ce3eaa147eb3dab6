/**
 * Starts the copy of a fork's history, and holds back the run's own records until it is over: trackers need
 * the steps in order. The records stay in their journals and spools meanwhile, so training does not wait.
 */
import { messageOf } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { ForkTarget } from '../../fork/index.ts'
import type { Notice } from '../../journal/notices.ts'
import { Kind, type ForkRequest } from '../../record/index.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Batch } from '../../wire/index.ts'
import type { Committer } from '../commit.ts'
import { FORK_HELD_BYTES_MAX } from '../limits.ts'

export class Forking {
  isCopying = false
  readonly #target: ForkTarget
  readonly #report: (line: string) => void
  readonly #notices: Notice[]
  #held: (() => void)[] = []
  #heldBytes = 0
  /** A copy that fails without a note must not start again for each frame that it held. */
  #hasStarted = false

  /** `notices` gets the lines for the job's stderr. */
  constructor(
    run: Omit<ForkTarget, 'commit'>,
    committer: Committer,
    report: (line: string) => void,
    notices: Notice[],
  ) {
    this.#notices = notices
    const commit: ForkTarget['commit'] = (drafts) => {
      for (const draft of drafts) committer.push(draft)
      const settled = committer.settled()
      committer.flush()
      return settled
    }
    this.#target = { ...run, commit }
    this.#report = report
  }

  /** Continues an interrupted copy, or starts the one that `rankzero run` asked for. */
  start(request: ForkRequest | null): void {
    const { fork } = this.#target.state
    if (fork?.state === 'copying') this.#copy({ from: fork.dir, step: fork.step })
    else if (request !== null) this.#request(request)
  }

  /** Starts the copy if the batch has an `open` record that asks for one. */
  inspect({ payloads }: Batch): void {
    const open = payloads.find(({ kind }) => kind === Kind.open)
    if (open === undefined) return
    const { forkFrom: from, forkStep: step, forkState: at } = jsonOf(open.body)
    if (typeof from !== 'string' || typeof step !== 'number') return
    this.#request({ from, step, ...(typeof at === 'string' && { at }) })
  }

  /** Runs `retry` after the copy. Beyond the limit it is dropped, and the agent sends the frame again. */
  hold(bytes: number, retry: () => void): void {
    this.#heldBytes += bytes
    if (this.#heldBytes <= FORK_HELD_BYTES_MAX) this.#held.push(retry)
  }

  /** Only a new run is forked: a job that resumes one keeps its history. */
  #request(request: ForkRequest): void {
    const { fork, roster } = this.#target.state
    const isResumed = roster.recent.some(
      (one) =>
        one.rank !== null &&
        one.unpack().admitted > 0 &&
        (one.unpack().ended !== null || roster.ends.length > 0),
    )
    if (!this.#hasStarted && fork === null && !isResumed) this.#copy(request)
  }

  #copy(request: ForkRequest): void {
    this.isCopying = this.#hasStarted = true
    import('../../fork/index.ts')
      .then(({ copyHistory }) => copyHistory(this.#target, request))
      .then(() => this.#target.state.fork?.error, messageOf)
      .then((error) => {
        const failure = error === undefined ? [] : [`cannot copy the history of ${request.from}: ${error}`]
        for (const [i, line] of [...failure, ...(this.#target.state.fork?.warnings ?? [])].entries()) {
          this.#report(line)
          this.#notices.push({ id: `fork:${i}`, line: printable(line) })
        }
        this.isCopying = false
        this.#heldBytes = 0
        for (const retry of this.#held.splice(0)) retry()
      })
      .catch((error: unknown) => this.#report(`dropped a frame: ${messageOf(error)}`))
  }
}
