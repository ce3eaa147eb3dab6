/** Finds the values of event files that a restarted job abandoned, and that TensorBoard does not show. */
import type { Message } from '../backend/core-proto-read.ts'
import { EVENT, SUMMARY_VALUE, VALUE } from './core-event-fields.ts'
import { findInRecords, recordsOf } from './records.ts'
import type { SourceFile } from './types.ts'

const SESSION_START = 1

/** The steps at which something started again, in the order of the files. */
class Rewinds {
  /** After `rewind`, element `i` is the lowest step of the restarts from the `i`-th on. */
  readonly #steps: number[] = []
  #passed = 0
  #previous = -Infinity

  add(step: number): void {
    this.#steps.push(step)
  }

  /** Whether `step` is lower than the one before. */
  goesBack(step: number): boolean {
    const previous = this.#previous
    this.#previous = step
    return step < previous
  }

  /** Prepares for the second reading. */
  rewind(): void {
    const steps = this.#steps
    for (let i = steps.length - 2; i >= 0; i--) steps[i] = Math.min(steps[i]!, steps[i + 1]!)
    this.#previous = -Infinity
  }

  pass(): void {
    this.#passed++
  }

  /** Whether a restart that is still ahead discards this step. */
  discards(step: number): boolean {
    return step >= (this.#steps[this.#passed] ?? Infinity)
  }
}

/** The name of the metric that a tag becomes. */
export const nameOf = (tag: string, { series }: SourceFile): string =>
  series === undefined ? tag : `${tag}/${series}`

/** `add_scalars` and `add_hparams` write directories of their own, which SessionLog.START does not purge. */
const isMain = (file: SourceFile): boolean => file.series === undefined && file.isHparams === undefined

const isStart = (event: Message): boolean =>
  event.has(EVENT.sessionLog) && event.message(EVENT.sessionLog).number(1) === SESSION_START

/**
 * A SessionLog.START discards all earlier values from its step on. A value with a lower step than the
 * previous one of its tag does so for that tag. The constructor reads the files; the caller then reads them
 * again, and passes every event and value in the same order.
 */
export class Restarts {
  readonly #starts = new Rewinds()
  readonly #byName = new Map<string, Rewinds>()

  constructor(files: readonly SourceFile[]) {
    for (const file of files.filter(({ isHparams }) => isHparams === undefined)) {
      findInRecords(recordsOf('tensorboard', file), (event) => this.#scan(event, file))
    }
    for (const rewinds of [this.#starts, ...this.#byName.values()]) rewinds.rewind()
  }

  get tagCount(): number {
    return this.#byName.size
  }

  #scan(event: Message, file: SourceFile): void {
    const step = event.number(EVENT.step)
    if (isMain(file) && isStart(event)) this.#starts.add(step)
    for (const value of event.message(EVENT.summary).messages(SUMMARY_VALUE)) {
      const name = nameOf(value.text(VALUE.tag), file)
      let rewinds = this.#byName.get(name)
      if (rewinds === undefined) this.#byName.set(name, (rewinds = new Rewinds()))
      if (rewinds.goesBack(step)) rewinds.add(step)
    }
  }

  passEvent(event: Message, file: SourceFile): void {
    if (isMain(file) && isStart(event)) this.#starts.pass()
  }

  /** Returns whether the value was abandoned. */
  passValue(tag: string, step: number, file: SourceFile): boolean {
    const rewinds = file.isHparams ? undefined : this.#byName.get(nameOf(tag, file))
    if (rewinds?.goesBack(step) === true) rewinds.pass()
    return rewinds?.discards(step) === true || (isMain(file) && this.#starts.discards(step))
  }
}
