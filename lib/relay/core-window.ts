/**
 * Relay, core of the way to one head: what was read and is in no ledger yet, in the order of the topic. Pure.
 *
 * In: items; what the head answers; a lost connection. Out: what to say next.
 * Invariants: an item is done when the head has it for good, and only then its `done` is called; per instance
 * what is sent has no gap (a record that the topic does not have any more is told as lost); nobody's records
 * come before the head knows him; after a lost connection everything that is not done is said again.
 */
import { RELAY_HELLOS_MAX } from './limits.ts'
import type { Decision, End, Hello, Skip, Welcome } from '../wire/index.ts'

export type HelloInstance = Hello['instances'][number]

export type Told = {
  instance: string
  hello: HelloInstance
  bytes: number
  /** When the head took it that it comes from, by its clock. */
  time: number
} & (
  | { is: 'joined' }
  | { is: 'batch'; first: number; last: number; data: Uint8Array }
  | { is: 'skip'; first: number; last: number; body: Skip }
  | { is: 'ended'; last: number; body: End }
  | { is: 'decision'; body: Decision }
)

/** `done`: it is in a ledger for good. */
export type Item = Told & { done: () => void }

/** `time`: so late it is by then. */
export type Said = { time: number } & (
  | { say: 'hello'; instances: HelloInstance[] }
  /** `from`: the head has the records before it. */
  | { say: 'batch'; instance: string; data: Uint8Array; from: number | null }
  | { say: 'skip'; body: Skip }
  | { say: 'end'; body: End }
  | { say: 'decision'; body: Decision }
)

type InstanceItem = Exclude<Item, { is: 'decision' }>

interface Line {
  state: 'asked' | 'open'
  /** Seq that comes next. */
  next: number
  /** Sent, and not answered. */
  flight: InstanceItem[]
}

/** Places of what is done are freed when there are so many more than of the rest. */
const COMPACT_ITEMS = 1024

export class Window {
  /** In order; null: it is done. */
  #items: (Item | null)[] = []
  readonly #places = new Map<Item, number>()
  /** Place of the next one that is to be sent. */
  #at = 0
  #flying = 0
  #credit = 0
  readonly #lines = new Map<string, Line>()
  /** Sent and not answered. Nothing passes it, because it decides how later records are merged. */
  #decision: Item | null = null

  /** Items that are not done. */
  get size(): number { return this.#places.size }

  push(item: Item): void {
    if (this.#items.length > 2 * this.size + COMPACT_ITEMS) this.#compact()
    this.#places.set(item, this.#items.length)
    this.#items.push(item)
  }

  /** The connection is new: nothing is known of it. */
  reset(credit: number): void {
    this.#compact()
    this.#at = this.#flying = 0
    this.#credit = credit
    this.#lines.clear()
    this.#decision = null
  }

  /** Null: it waits for an answer, for credit or for items. */
  next(): Said | null {
    for (; this.#at < this.#items.length; this.#at++) {
      const item = this.#items[this.#at]!
      if (item === null) continue
      const { time } = item
      if (item.is === 'decision') {
        if (this.#decision === item) return null
        this.#decision = item
        return { time, say: 'decision', body: item.body }
      }
      const line = this.#lines.get(item.instance)
      if (line === undefined) return { time, ...this.#introduce() }
      if (line.state === 'asked') return null
      if (isThere(item, line.next)) {
        // Whoever is waited for answers for it as well.
        if (line.flight.length === 0) this.#done(item)
        else this.#sent(item, line)
        continue
      }
      const gap = gapBefore(item, line.next)
      if (gap !== null) {
        line.next = gap.to + 1
        return { time, say: 'skip', body: gap }
      }
      if (this.#flying > 0 && this.#flying + item.bytes > this.#credit) return null
      this.#at++
      return this.#say(item, line)
    }
    return null
  }

  /** Null: all are taken; else why one is not. */
  welcomed(instances: Welcome['instances']): string | null {
    if (this.#decision !== null) this.#done(this.#decision)
    this.#decision = null
    for (const { instance, acked, accepted, why } of instances) {
      const line = this.#lines.get(instance)
      if (!accepted) return why ?? 'no reason given'
      if (line?.state === 'asked') Object.assign(line, { state: 'open', next: acked + 1 })
    }
    return null
  }

  /** False: nothing came of it. */
  acked(instance: string, seq: number, ended: boolean): boolean {
    const line = this.#lines.get(instance)
    if (line === undefined) return false
    const waits = line.flight.findIndex((item) =>
      item.is === 'ended' ? !ended : item.is !== 'joined' && item.last > seq)
    const done = line.flight.splice(0, waits < 0 ? line.flight.length : waits)
    for (const item of done) {
      this.#flying -= item.bytes
      this.#done(item)
    }
    if (ended && line.flight.length === 0) this.#lines.delete(instance)
    return done.length > 0
  }

  /** For an answer. */
  get isWaiting(): boolean {
    return this.#flying > 0 || this.#decision !== null
      || [...this.#lines.values()].some(({ state }) => state === 'asked')
  }

  /** Everybody who comes next, up to the first end: who follows a dead one is known after that. */
  #introduce(): { say: 'hello'; instances: HelloInstance[] } {
    const instances = new Map<string, HelloInstance>()
    for (let at = this.#at; at < this.#items.length && instances.size < RELAY_HELLOS_MAX; at++) {
      const item = this.#items[at]!
      if (item === null) continue
      if (item.is === 'decision') break
      if (!this.#lines.has(item.instance) && !instances.has(item.instance)) {
        instances.set(item.instance, item.hello)
      }
      if (item.is === 'ended') break
    }
    for (const instance of instances.keys()) {
      this.#lines.set(instance, { state: 'asked', next: 1, flight: [] })
    }
    return { say: 'hello', instances: [...instances.values()] }
  }

  #say(item: Exclude<InstanceItem, { is: 'joined' }>, line: Line): Said {
    const from = line.next
    const { time, instance } = item
    this.#sent(item, line)
    if (item.is === 'ended') return { time, say: 'end', body: item.body }
    line.next = item.last + 1
    if (item.is === 'skip') return { time, say: 'skip', body: { ...item.body, from } }
    return { time, say: 'batch', instance, data: item.data, from: from === item.first ? null : from }
  }

  #sent(item: InstanceItem, line: Line): void {
    this.#flying += item.bytes
    line.flight.push(item)
  }

  #done(item: Item): void {
    this.#items[this.#places.get(item)!] = null
    this.#places.delete(item)
    item.done()
  }

  #compact(): void {
    const gone = this.#items.slice(0, this.#at).filter((item) => item === null).length
    this.#at -= gone
    this.#items = this.#items.filter((item) => item !== null)
    this.#places.clear()
    this.#items.forEach((item, place) => this.#places.set(item!, place))
  }
}

const isThere = (item: InstanceItem, next: number): item is Exclude<InstanceItem, { is: 'ended' }> =>
  item.is === 'joined' || (item.is !== 'ended' && item.last < next)

/** What the topic had before this item, and has no more. */
function gapBefore(item: InstanceItem, next: number): Skip | null {
  const to = item.is === 'joined' ? 0 : item.is === 'ended' ? item.last : item.first - 1
  if (to < next) return null
  const cause = 'not in the topic any more'
  return { instance: item.instance, from: next, to, points: {}, cause }
}
