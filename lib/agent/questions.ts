/** Relays the questions of this node's processes, and the aggregator's answers (journal/answers.ts). */
import { existsSync } from 'node:fs'
import { AnswerFile } from '../journal/answers.ts'
import { answersPath } from '../journal/place.ts'
import { isRunning } from '../journal/process.ts'
import type { Addressed, Answer, Question } from '../record/answers.ts'
import type { Feed } from './feed.ts'

export class Questions {
  readonly #feeds: ReadonlyMap<string, Feed>
  readonly #open = new Map<string, { file: AnswerFile; origin: Feed['origin'] }>()
  /** The questions of `use()` whose node's earlier calls have all been read. */
  readonly #ready = new WeakSet<Question>()

  constructor(feeds: ReadonlyMap<string, Feed>) {
    this.#feeds = feeds
  }

  /** How many processes may still wait for an answer. */
  get count(): number {
    return this.#open.size
  }

  /** A process waits for an answer, or has written something since the last scan. */
  get isBusy(): boolean {
    return [...this.#open.values()].some(
      ({ file }) => file.questions.size > 0 || attempt(() => file.hasGrown),
    )
  }

  get pending(): Addressed<Question>[] {
    return [...this.#open].flatMap(([instance, { file }]) =>
      [...file.questions.values()]
        .filter((question) => isCall(question) || this.#ready.has(question))
        .map((question) => ({ ...question, instance })),
    )
  }

  /**
   * Reads all files, and returns whether there is a new question.
   * @param lookAgain Returns the node's processes, including those that have just started.
   */
  scan(feeds: readonly Feed[], lookAgain: () => readonly Feed[], isConnected: boolean): boolean {
    const hasNews = feeds.map((feed) => this.read(feed)).includes(true)
    const questions = () => [...this.#open.values()].flatMap(({ file }) => [...file.questions.values()])
    const uses = questions().filter((question) => !isCall(question) && !this.#ready.has(question))
    if (uses.length === 0) return hasNews
    // A call that precedes a `use()` may have been made after its file was read.
    for (const feed of lookAgain()) this.read(feed)
    for (const question of uses) this.#ready.add(question)
    if (isConnected || questions().some(isCall)) return true
    for (const { file } of this.#open.values()) {
      for (const { ask } of uses.filter((question) => file.questions.has(question.ask)))
        attempt(() => file.add({ to: ask, isProvisional: true, isAlone: true }))
    }
    return true
  }

  /** Returns whether the process has a new question. */
  read({ instance, origin, reader }: Feed): boolean {
    if (reader === null || origin.role !== 'worker') return false
    return attempt(() => {
      if (!this.#open.has(instance) && existsSync(answersPath(reader.path)))
        this.#open.set(instance, { file: new AnswerFile(reader.path), origin })
      return this.#open.get(instance)?.file.read()
    })
  }

  onAnswers(answers: readonly Addressed<Answer>[]): void {
    for (const { instance, ...answer } of answers) {
      const file = this.#open.get(instance)?.file
      const last = file?.answers.get(answer.to)
      const isKnown = answer.isProvisional && last && !last.isAlone && last.version === answer.version
      if (file?.questions.has(answer.to) && !isKnown) attempt(() => file.add(answer))
    }
    for (const { file } of this.#open.values()) {
      attempt(() => (file.read(), file.touch()))
      for (const id of file.answers.keys()) if (!file.questions.has(id)) file.answers.delete(id)
    }
  }

  /** Closes the files of delivered journals, unless an answer may still come and be read. */
  release(isConnected: boolean): void {
    for (const [instance, { file, origin }] of this.#open) {
      if (this.#feeds.has(instance)) continue
      const isAwaited = [...file.questions.keys()].some((id) => !file.answers.has(id))
      if (isConnected && isAwaited && isRunning(origin.pid, origin.procStart)) continue
      attempt(() => file.add({ isOver: true }))
      file.close()
      this.#open.delete(instance)
    }
  }

  close(): void {
    this.release(false)
    for (const { file } of this.#open.values()) file.close()
    this.#open.clear()
  }
}

const isCall = ({ ask }: Question): boolean => typeof ask === 'number'

/** If shared memory is full, the process reports that it has got no answer. */
function attempt(work: () => unknown): boolean {
  try {
    return work() === true
  } catch {
    return false
  }
}
