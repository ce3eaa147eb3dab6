/** The records of one probe on their way to the aggregator. Pure. */
import type { Observation } from '../../record/diagnosis.ts'
import { RECORD_TYPES_MAX, UNCHECKED_CHARS_MAX } from './limits.ts'

type Numbered = Observation['records'][number]

export class RecordQueue {
  /** What the detectors have not seen, in order. */
  #unchecked: Numbered[] = []
  #chars = 0
  /** The newest record of each type that has left the queue. A new aggregator starts from these. */
  readonly #newest = new Map<string, Numbered>()
  readonly #types = new WeakMap<Numbered, string>()
  #next = 0
  #sent = 0

  get isChecked(): boolean {
    return this.#unchecked.length === 0
  }

  get hasUnsent(): boolean {
    return this.#unsent().length > 0
  }

  /** @param atLeast Derived from its place in the files, so that another agent gives it the same number. */
  add(type: string, json: string, atLeast = 0): void {
    const record: Numbered = [Math.max(this.#next, atLeast), json]
    this.#next = record[0] + 1
    this.#types.set(record, type)
    this.#unchecked.push(record)
    this.#chars += json.length
    while (this.#chars > UNCHECKED_CHARS_MAX) this.#retire(this.#unchecked.shift()!)
  }

  /** The next records to send: as many as fit into `chars`. */
  take(chars: number): Numbered[] {
    const taken: Numbered[] = []
    let left = chars
    for (const record of this.#unsent()) {
      left -= record[1].length
      if (left < 0) break
      taken.push(record)
      this.#sent = record[0] + 1
    }
    return taken
  }

  /** The detectors have seen the records below `number`. */
  checked(number: number): void {
    this.#next = Math.max(this.#next, number)
    while ((this.#unchecked[0]?.[0] ?? Infinity) < number) this.#retire(this.#unchecked.shift()!)
  }

  /** What was sent may not have arrived. */
  rewind(): void {
    this.#sent = 0
  }

  #retire(record: Numbered): void {
    this.#chars -= record[1].length
    const type = this.#types.get(record)!
    // Deleting first keeps the map in order of number.
    if (this.#newest.delete(type) || this.#newest.size < RECORD_TYPES_MAX) this.#newest.set(type, record)
  }

  #unsent(): Numbered[] {
    return [...this.#newest.values(), ...this.#unchecked].filter(([number]) => number >= this.#sent)
  }
}
