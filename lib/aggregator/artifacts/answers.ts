/** Answers `wait()` and `use()` for the processes of all nodes (journal/answers.ts). */
import { isExact } from '../../artifact/core-names.ts'
import { ANSWER_SILENCE_MS } from '../../artifact/limits.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { Entry } from '../../ledger/index.ts'
import type { Addressed, Answer, Question } from '../../record/answers.ts'
import type { OpenCall } from '../../state/metadata/artifacts.ts'
import { EarlierCalls, type ReportedCall } from './earlier-calls.ts'
import { LONE_SHARD_MS, OTHER_SHARDS_MS } from '../limits.ts'
import type { Part } from '../part.ts'
import type { Versions, VersionsOptions } from './versions.ts'

type Result = Omit<Answer, 'to'>
type Send = (answers: Addressed<Answer>[]) => void

interface Open {
  question: Question
  /** When it was first received. */
  since: number
  /** For a `use()`. */
  earlier?: EarlierCalls
}

/** The open questions of one process. */
interface Requester {
  questions: Map<Question['ask'], Open>
  send: Send
}

const NO_NUMBER = 'the bucket has not assigned a version number yet, so wait() returns a digest reference'

const STORING: Result = { isProvisional: true, warning: 'a version that the job has logged is being stored' }

const notStored = (why: string): Result => ({
  version: null,
  warning: `${why}, so wait() returns no version. See rankzero status`,
})

export class Answers implements Part {
  readonly #run: Pick<VersionsOptions, 'run' | 'state' | 'uploader'>
  readonly #versions: Versions
  readonly #requesters = new Map<string, Requester>()
  /** When an agent last reported that it is reading the files of a version. */
  #storingAt = -Infinity
  #isOver = false
  #pushing: NodeJS.Immediate | undefined

  constructor(run: Pick<VersionsOptions, 'run' | 'state' | 'uploader'>, versions: Versions) {
    this.#run = run
    this.#versions = versions
  }

  /**
   * Returns the answers that are ready. An agent repeats its open questions in each heartbeat.
   * @param send Gets later answers, for which the run may not live until the next heartbeat.
   */
  ask(questions: readonly Addressed<Question>[], isStoring: boolean, send: Send): Addressed<Answer>[] {
    const [now, requesters] = [monotonicMs(), new Map<string, Requester>()]
    const [calls, uses]: [ReportedCall[], Open[]] = [[], []]
    if (isStoring) this.#storingAt = now
    for (const { instance, ...question } of questions) {
      const requester: Requester = requesters.get(instance) ?? { questions: new Map(), send }
      const open = this.#requesters.get(instance)?.questions.get(question.ask) ?? { question, since: now }
      requesters.set(instance, requester)
      requester.questions.set(question.ask, open)
      if (typeof question.ask === 'number') calls.push({ instance, serial: question.ask, since: open.since })
      else uses.push(open)
    }
    for (const open of uses)
      open.earlier ??= new EarlierCalls(open.question.reference ?? '', calls, this.#run.state.artifacts)
    for (const [instance, requester] of requesters) this.#requesters.set(instance, requester)
    return this.#answer(requesters)
  }

  applied(entry: Entry): void {
    if (entry.type !== 'note' || entry.kind !== 'version') return
    this.#pushing ??= setImmediate(() => this.#push())
  }

  finish(): Promise<void> {
    this.#isOver = true
    return Promise.resolve(this.#push())
  }

  close(): void {
    clearImmediate(this.#pushing)
  }

  #push(): void {
    this.#pushing = undefined
    const byAgent = new Map<Send, Map<string, Requester>>()
    for (const [instance, requester] of this.#requesters)
      byAgent.set(
        requester.send,
        (byAgent.get(requester.send) ?? new Map<string, Requester>()).set(instance, requester),
      )
    for (const [send, requesters] of byAgent) {
      const answers = this.#answer(requesters)
      if (answers.length > 0) send(answers)
    }
  }

  #answer(requesters: ReadonlyMap<string, Requester>): Addressed<Answer>[] {
    const answers: Addressed<Answer>[] = []
    for (const [instance, { questions }] of requesters) {
      for (const [to, open] of questions) {
        const result =
          typeof to === 'number' ? this.#resultOf(instance, to, open.since) : this.#resolve(instance, open)
        if (result === null) continue
        answers.push({ ...result, to, instance, ...(typeof to === 'string' && { run: this.#run.run }) })
        if (!result.isProvisional) questions.delete(to)
      }
      if (questions.size === 0) this.#requesters.delete(instance)
    }
    return answers
  }

  #resolve(instance: string, { question, earlier }: Open): Result | null {
    const versions = this.#versions
    const { isWaiting, stalled } =
      earlier?.check({
        artifacts: this.#run.state.artifacts,
        storingAt: this.#storingAt,
        isUncommitted: (call) => versions.isUncommitted(call),
      }) ?? {}
    if (isWaiting && !this.#isOver) {
      const found = isExact(question.reference ?? '') ? versions.resolve(instance, question) : null
      return found?.version ? found : STORING
    }
    const result = versions.resolve(instance, question)
    if (result === null || stalled === undefined) return result
    return { ...result, stalled: `the files that rank ${stalled.rank} has logged are not in the store` }
  }

  /** Null while the call may still get a version soon. */
  #resultOf(instance: string, serial: number, since: number): Result | null {
    const found = this.#run.state.artifacts.outcomeOf(instance, serial)
    if (found !== null && 'version' in found) return found
    if (found !== null && 'error' in found) return notStored(found.error)
    const idleMs = this.#isOver ? Infinity : monotonicMs() - Math.max(since, this.#storingAt)
    const isLost = idleMs >= ANSWER_SILENCE_MS
    const result = found
      ? this.#provisionalResult(found, idleMs)
      : isLost && notStored('the call has not reached the aggregator')
    return result ? { ...result, isProvisional: true } : null
  }

  #provisionalResult(call: OpenCall, idleMs: number): Result | null {
    const unnumbered = this.#run.uploader?.numbers.referenceOf(call.id, this.#isOver)
    if (unnumbered !== undefined)
      return unnumbered === null ? null : { version: unnumbered, warning: NO_NUMBER }
    if (call.incomplete !== null)
      return { version: call.incomplete, warning: `${call.incomplete} lacks the files of some ranks` }
    if (idleMs < LONE_SHARD_MS) return null
    const { ranks, hasFailed } = call.awaited()
    if (ranks === '') return idleMs < ANSWER_SILENCE_MS ? null : notStored('its files are not in the store')
    const why = `ranks ${ranks} have not logged their shards`
    const earlier = call.repeats && this.#versions.contains(...call.repeats) ? call.repeats[0] : null
    if (earlier !== null) return { version: earlier, warning: `${why} again, so wait() returns ${earlier}` }
    return hasFailed || idleMs >= OTHER_SHARDS_MS ? notStored(why) : null
  }
}
