/**
 * The records of a family in order of step, rank, life and seq, found once for all of its metrics. Pure.
 *
 * In: records as a Collector has them. Out: per step its entries; which of them are in the merged row.
 * Invariant: the order is that of `sorted`, which compares records one by one; merging what is in order
 * already, as nearly all of it is, takes a tenth of that.
 */
import { isAccepted } from '../state/membership/members.ts'
import type { Family, Rank } from '../state/model.ts'
import type { Timeline } from '../state/rewinds/timeline.ts'
import type { Records } from './core-records.ts'
import { select, limitOf, type Source } from '../state/rows/surviving.ts'

export interface Order {
  records: readonly Records[]
  /** Ascending, each once. */
  steps: Float64Array
  /** Where the entries of a step begin; after the last step, where they all end. */
  starts: Uint32Array
  /** Of each entry its place in `records`, and the place there. */
  of: Int32Array
  at: Int32Array
}

/** Records in which neither steps nor seqs go back. */
interface Stretch {
  of: number
  steps: Float64Array
  at: number
  to: number
}

/** Beyond so many stretches for each life, comparing is faster. */
const STRETCHES_PER_LIFE = 8

export function orderOf(records: readonly Records[]): Order {
  const stretches = stretchesOf(records, STRETCHES_PER_LIFE * records.length)
  return stretches === null ? sorted(records) : merged(records, stretches)
}

/** Null: more than `most`. */
function stretchesOf(records: readonly Records[], most: number): Stretch[] | null {
  const found: Stretch[] = []
  for (let of = 0; of < records.length; of++) {
    const { steps, seqs, n } = records[of]!
    for (let from = 0, to = 1; to <= n; to++) {
      if (to < n && steps[to]! >= steps[to - 1]! && seqs[to]! > seqs[to - 1]!) continue
      if (found.push({ of, steps, at: from, to }) > most) return null
      from = to
    }
  }
  return found
}

function merged(records: readonly Records[], stretches: readonly Stretch[]): Order {
  const order = newOrder(records)
  const { steps, starts, of, at } = order
  const pending = stretches.toSorted((a, b) => a.steps[a.at]! - b.steps[b.at]!)
  const lives = stretches.map((one) => records[one.of]!.life)
  const isMixed = lives.some((life, i) => life === lives[i - 1])
  /** Those that have begun, by life and seq. */
  let open: Stretch[] = []
  let [next, rows, entries] = [0, 0, 0]
  while (open.length > 0 || next < pending.length) {
    let step = next < pending.length ? pending[next]!.steps[pending[next]!.at]! : Infinity
    for (let i = 0; i < open.length; i++) {
      const first = open[i]!.steps[open[i]!.at]!
      if (first < step) step = first
    }
    while (next < pending.length && pending[next]!.steps[pending[next]!.at] === step) {
      enter(open, pending[next++]!)
    }
    steps[rows] = step
    starts[rows++] = entries
    let isOver = false
    for (let i = 0; i < open.length; i++) {
      const one = open[i]!
      while (one.at < one.to && one.steps[one.at] === step) {
        of[entries] = one.of
        at[entries++] = one.at++
      }
      if (one.at === one.to) isOver = true
    }
    if (isOver) open = open.filter((one) => one.at < one.to)
    if (isMixed) bySeq(order, starts[rows - 1]!, entries)
  }
  return closed(order, rows, entries)
}

/** `records` are in the order of lives; what one life said is put in order by `bySeq`. */
function enter(open: Stretch[], one: Stretch): void {
  let place = open.length
  while (place > 0 && (open[place - 1]!.of - one.of || open[place - 1]!.at - one.at) > 0) place--
  open.splice(place, 0, one)
}

/** Two shapes of one life, or two layouts of one shape, may take turns. Few entries, mostly in order. */
function bySeq({ records, of, at }: Order, from: number, to: number): void {
  for (let i = from + 1; i < to; i++) {
    const [one, place] = [of[i]!, at[i]!]
    const { life, seqs } = records[one]!
    let hole = i
    for (; hole > from; hole--) {
      const other = records[of[hole - 1]!]!
      if (other.life !== life || other.seqs[at[hole - 1]!]! <= seqs[place]!) break
      of[hole] = of[hole - 1]!
      at[hole] = at[hole - 1]!
    }
    of[hole] = one
    at[hole] = place
  }
}

const CODE = 2 ** 32

/** The rule itself. */
export function sorted(records: readonly Records[]): Order {
  const order = newOrder(records)
  const codes = new Float64Array(order.at.length)
  let n = 0
  records.forEach((one, i) => {
    for (let at = 0; at < one.n; at++) codes[n++] = i * CODE + at
  })
  codes.sort((a, b) => {
    const [left, right] = [records[Math.floor(a / CODE)]!, records[Math.floor(b / CODE)]!]
    const [i, j] = [a % CODE, b % CODE]
    return left.steps[i]! - right.steps[j]! || left.life - right.life || left.seqs[i]! - right.seqs[j]!
  })
  let rows = 0
  for (let i = 0; i < n; i++) {
    const of = order.of[i] = Math.floor(codes[i]! / CODE)
    const step = records[of]!.steps[order.at[i] = codes[i]! % CODE]!
    if (rows > 0 && order.steps[rows - 1] === step) continue
    order.steps[rows] = step
    order.starts[rows++] = i
  }
  return closed(order, rows, n)
}

function newOrder(records: readonly Records[]): Order {
  const n = records.reduce((sum, one) => sum + one.n, 0)
  return {
    records, steps: new Float64Array(n), starts: new Uint32Array(n + 1), of: new Int32Array(n),
    at: new Int32Array(n),
  }
}

function closed(order: Order, rows: number, entries: number): Order {
  order.starts[rows] = entries
  return { ...order, steps: order.steps.subarray(0, rows), starts: order.starts.subarray(0, rows + 1) }
}

/** The entries of one step that may count. */
export function sourcesAt({ records, starts, of, at }: Order, row: number): (Source & { entry: number })[] {
  const sources = []
  for (let entry = starts[row]!; entry < starts[row + 1]!; entry++) {
    const { member, seqs, isUnmatched } = records[of[entry]!]!
    if (isUnmatched !== true) sources.push({ member, seq: seqs[at[entry]!]!, entry })
  }
  return sources
}

/** Per entry: 0 where a later launch or a rewind has superseded it. Null: that is so nowhere. */
export function countedIn(order: Order, family: Family, timeline: Timeline): Uint8Array | null {
  const { records, steps, starts, of } = order
  const members = records.map(({ member }) => member)
  if (members.some(({ rank }) => rank === null)) return null
  if (!timeline.hasChoices(family) && members.every(({ launch }) => launch !== null)) return null
  // Below this step no rewind affects the process, which spares most rows the full rule.
  const safe = members.map((member) => member.launch === null ? -1 : [0, ...member.turns]
    .reduce((lowest: number, _, pass) => Math.min(lowest, limitOf(family, member, pass)), Infinity))
  const counted = new Uint8Array(of.length)
  for (let row = 0; row < steps.length; row++) {
    const [step, from, to] = [steps[row]!, starts[row]!, starts[row + 1]!]
    const { launch } = members[of[from]!]!
    let plain = from
    while (plain < to && members[of[plain]!]!.launch === launch && step < safe[of[plain]!]!) plain++
    if (plain === to) counted.fill(1, from, to)
    else {
      const sources = sourcesAt(order, row).filter(({ member }) => isAccepted(member))
      for (const { entry } of select(family, step, sources)) counted[entry] = 1
    }
  }
  return counted
}

/** One entry per rank, its newest life's last among those `counted`; steps that have none are left out. */
export function winnersOf({ records, steps, starts, of, at }: Order, counted: Uint8Array | null): Order {
  const seats = records.map(({ member }) => isAccepted(member) ? member.seat : null)
  const won: Order = {
    records, steps: new Float64Array(steps.length), starts: new Uint32Array(starts.length),
    of: new Int32Array(of.length), at: new Int32Array(at.length),
  }
  let [rows, entries] = [0, 0]
  for (let row = 0; row < steps.length; row++) {
    const first = entries
    let last: Rank | null = null
    for (let i = starts[row]!; i < starts[row + 1]!; i++) {
      const seat = seats[of[i]!]!
      if (seat === null || counted?.[i] === 0) continue
      if (seat === last) entries--
      last = seat
      won.of[entries] = of[i]!
      won.at[entries++] = at[i]!
    }
    if (entries === first) continue
    won.steps[rows] = steps[row]!
    won.starts[rows++] = first
  }
  return closed(won, rows, entries)
}

/** Per entry: 1 where it is not `counted`, or a later value of its rank and step is in the row. */
export function supersededIn({ records, steps, starts, of }: Order, counted: Uint8Array | null): Uint8Array {
  const marks = new Uint8Array(of.length)
  for (let row = 0; row < steps.length; row++) {
    let seat: Rank | null = null
    let isHeld = false
    for (let i = starts[row + 1]! - 1; i >= starts[row]!; i--) {
      const { member, isUnmatched } = records[of[i]!]!
      if (member.seat !== seat) isHeld = false
      seat = member.seat
      if (!isAccepted(member) || isUnmatched === true) continue
      if (counted?.[i] === 0) marks[i] = member.launch === null ? 0 : 1
      else if (isHeld) marks[i] = 1
      else isHeld = true
    }
  }
  return marks
}
