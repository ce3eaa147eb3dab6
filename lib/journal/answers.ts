/**
 * The file beside a journal through which its process gets answers from the aggregator, on any node.
 *
 * The process appends questions and the agent appends answers, one line of JSON per write. The agent updates
 * the file's time while the aggregator responds. The file is removed with the journal, but both keep it open,
 * so `wait()` also works after the end of the run. `_logger/answers.py` is the Python side.
 */
import { randomUUID } from 'node:crypto'
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  futimesSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs'
import { monotonicMs } from '../base/clock.ts'
import type { Answer, Question } from '../record/answers.ts'
import { answersPath } from './place.ts'

type Line = Question | Answer | { isOver: true }

const { O_RDWR, O_APPEND, O_CREAT, O_NOFOLLOW } = constants

export class AnswerFile {
  /** Those without a final answer. */
  readonly questions = new Map<Question['ask'], Question>()
  readonly answers = new Map<Question['ask'], Answer>()
  #fd: number | null
  #offset = 0
  #seen = { mtimeMs: 0, at: monotonicMs() }

  /** @throws Error if the file cannot be opened. */
  constructor(journal: string) {
    const create = existsSync(journal) ? O_CREAT : 0
    this.#fd = openSync(answersPath(journal), O_RDWR | O_APPEND | O_NOFOLLOW | create, 0o600)
  }

  /** No further answer will come. */
  get isOver(): boolean {
    return this.#fd === null
  }

  /** The time since `read` last found a change. */
  get silentMs(): number {
    return monotonicMs() - this.#seen.at
  }

  add(line: Line): void {
    // The first break ends a line that a full disk has cut short.
    if (this.#fd !== null) writeSync(this.#fd, `\n${JSON.stringify(line)}\n`)
  }

  /** Asks about a `run.use()`. The returned function gives the answer once it is there. */
  ask(reference: string, project: string | undefined): () => Answer | undefined {
    const ask = randomUUID()
    this.add({ ask, reference, project })
    return () => (this.read(), this.answers.get(ask))
  }

  touch(): void {
    if (this.#fd !== null) futimesSync(this.#fd, new Date(), new Date())
  }

  /** Returns whether there is a new question. */
  read(): boolean {
    if (this.#fd === null) return false
    const { size, mtimeMs } = fstatSync(this.#fd)
    if (mtimeMs !== this.#seen.mtimeMs) this.#seen = { mtimeMs, at: monotonicMs() }
    if (size <= this.#offset) return false
    const bytes = Buffer.alloc(size - this.#offset)
    readSync(this.#fd, bytes, 0, bytes.length, this.#offset)
    const end = bytes.lastIndexOf('\n') + 1
    this.#offset += end
    const lines = bytes.toString('utf8', 0, end).split('\n').flatMap(parse)
    for (const line of lines) {
      if ('isOver' in line) this.close()
      else if ('ask' in line) this.questions.set(line.ask, line)
      else if (this.answers.set(line.to, line) && !line.isProvisional) this.questions.delete(line.to)
    }
    return lines.some((line) => 'ask' in line)
  }

  /** Whether `read` would find more. */
  get hasGrown(): boolean {
    return this.#fd !== null && fstatSync(this.#fd).size > this.#offset
  }

  close(): void {
    if (this.#fd !== null) closeSync(this.#fd)
    this.#fd = null
  }
}

function parse(text: string): Line[] {
  try {
    return text.startsWith('{') ? [JSON.parse(text) as Line] : []
  } catch {
    return []
  }
}
