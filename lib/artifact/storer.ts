/**
 * The process that reads files for versions, and who asks it: one per agent, of the lowest priority.
 *
 * In: orders, one at a time. Out: what was stored, or why not. Invariants: whoever asks never reads a file
 * and never waits for a disk; a storer that dies is started anew for what it has not answered, and what makes
 * it die is given up the second time; it goes with whoever asks it.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import { monotonicMs } from '../base/clock.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { linesOf } from '../daemon/pipe-lines.ts'
import { isTransient } from '../s3/core-error.ts'
import { ARTIFACT_SIGN_BYTES, ARTIFACT_SMALL_AT_ONCE } from './limits.ts'
import { Known, RetryError, storePart, type PartOrder, type StoredPart } from './part.ts'

/** `later`: nothing is wrong with its files, so another try may go well. */
export type Stored = StoredPart | { error: string } | { error: string; later: true }

/** The lowest of both priorities, where there are any: training comes first. */
const PROGRAM = 'PATH=$PATH:/usr/bin:/bin; low="ionice -c 2 -n 7"; $low true 2>/dev/null || low=;'
  + ' exec $low nice -n 19 "$@"'

/** Files of the local store that go to its bucket. Of a list, the files that it names go. */
export interface UploadOrder {
  parent: string
  files: { name: string; sha256: string; size: number; isList: boolean }[]
}

interface Asked { order: PartOrder | UploadOrder; done: (stored: Stored) => void; tries: number }

export class Storer {
  readonly #cli: readonly string[]
  readonly #env: NodeJS.ProcessEnv
  readonly #asked: Asked[] = []
  #child: ChildProcess | null = null
  #closed = false
  /** When it last said that something was read, or was asked to (ms, monotonic). */
  signAt = -Infinity
  signs = 0
  /** The last upload failed for a reason that waiting does not remove, such as rejected credentials. */
  isRejected = false

  /** `cli`: how our command line is called. */
  constructor(cli: readonly string[], env: NodeJS.ProcessEnv) {
    this.#cli = cli
    this.#env = env
  }

  /** Never rejects; never answers after `close`. */
  store(order: PartOrder | UploadOrder): Promise<Stored> {
    return new Promise((done) => {
      this.#asked.push({ order, done, tries: 0 })
      if (this.#asked.length === 1) this.#next()
    })
  }

  /** Resolves to why it failed, or ''. */
  upload(order: UploadOrder): Promise<string> {
    return this.store(order).then((answer) => {
      this.isRejected = 'error' in answer && !('later' in answer)
      return 'error' in answer ? answer.error : ''
    })
  }

  /** One with a process of its own, so that no version waits for an upload. */
  another(): Storer {
    return new Storer(this.#cli, this.#env)
  }

  /** What it is reading it puts away by itself. */
  close(): void {
    this.#closed = true
    this.#child?.stdin!.end()
  }

  #next(): void {
    const [first] = this.#asked
    if (first === undefined || this.#closed) return
    first.tries++
    this.signAt = monotonicMs()
    this.#child ??= this.#start()
    this.#child.stdin!.write(`${JSON.stringify(first.order)}\n`)
  }

  #answer(stored: Stored): void {
    this.#asked.shift()?.done(stored)
    this.#next()
  }

  #start(): ChildProcess {
    const child = spawn('/bin/sh', ['-c', PROGRAM, 'rankzero', ...this.#cli, 'storer'], {
      stdio: ['pipe', 'pipe', 'ignore'], cwd: '/', detached: true,
      env: { ...this.#env, UV_THREADPOOL_SIZE: `${ARTIFACT_SMALL_AT_ONCE}` },
    })
    child.unref()
    for (const pipe of [child.stdin, child.stdout]) (pipe.on('error', () => {}) as Socket).unref()
    const listen = async (): Promise<void> => {
      for await (const line of linesOf(child.stdout)) {
        this.signAt = monotonicMs()
        if (!line.startsWith('{"error"')) this.signs++
        if (line !== '') this.#answer(JSON.parse(line) as Stored)
      }
    }
    void listen()
    const gone = (why: string): void => {
      if (this.#child !== child) return
      this.#child = null
      const [first] = this.#asked
      if (first !== undefined && first.tries > 1) this.#answer({ error: `the storage subprocess ${why}`,
        later: true })
      else this.#next()
    }
    child.on('close', (exit, signal) => gone(`exited with ${signal ?? `status ${exit}`}`))
      .on('error', (error) => gone(`cannot be started: ${messageOf(error)}`))
    return child
  }
}

/** The process itself: an order a line, an answer a line; an empty line is a sign of life. */
export async function serveStorer(
  upload: (order: UploadOrder, onAdvance: () => void) => Promise<void>,
): Promise<number> {
  const known = new Known()
  const asker = process.ppid
  let unsaid = 0
  const onBytes = (count: number): void => {
    // What is half stored is removed on the way out.
    if (process.ppid !== asker) throw new Error('the parent process has exited')
    unsaid += count
    if (unsaid < ARTIFACT_SIGN_BYTES) return
    unsaid = 0
    process.stdout.write('\n')
  }
  process.stdout.on('error', () => process.exit(0))
  for await (const line of linesOf(process.stdin)) {
    const order = JSON.parse(line) as PartOrder | UploadOrder
    const work = 'files' in order ? upload(order, () => process.stdout.write('\n')).then(() => ({}))
      : storePart(order, known, onBytes)
    process.stdout.write(`${JSON.stringify(await answerOf(work, 'files' in order))}\n`)
  }
  return 0
}

async function answerOf(work: Promise<object>, isUpload: boolean): Promise<object> {
  try {
    return await work
  } catch (error) {
    const mayRetry = isUpload ? isTransient(error)
      : error instanceof RetryError || ['ENOSPC', 'EDQUOT'].includes(errnoOf(error) ?? '')
    return { error: messageOf(error), ...mayRetry && { later: true } }
  }
}
