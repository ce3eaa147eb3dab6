/**
 * How a backend stands, as the ledger's `outbox` notes tell it. Pure.
 *
 * In: notes in order. Out: what is settled, what is on its way, the counts. Invariant: `applyNote` is the
 * only way in, live and on replay; a note that does not fit changes nothing.
 */
import type { Cursor, Outcome, Receipt } from '../../backend/port.ts'
import { firstNames, type Omission } from '../../record/omissions.ts'

export type SideStream = 'texts' | 'systems' | 'assets' | 'versions' | 'counts' | 'points' | 'events'

/** Notes of these have a name of their own, which is none of a backend, so the books know nothing of them. */
export const sideStreamOf = (backend: string, what: SideStream): string => `${backend}/${what}`

/** Body of an `outbox` note. Rows `from` to `to`, inclusive, in the numbers of the row stream. */
export type OutboxNote = { backend: string } & (
  /** Before the first send. `at`: ms since the epoch, part of the bytes; `points`: in its rows. */
  | { is: 'batch'; batch: number; from: number; to: number; digest: string; points: number; at: number }
  /** What was delivered is on a machine that is gone, so all is sent again. */
  | { is: 'reset' }
  /** Before a send of a batch that may have been stored already. */
  | { is: 'again'; batch: number }
  /** `rejected`: so many of its points were not taken. */
  | { is: 'delivered'; batch: number; cursor: Cursor; rejected?: PartRejected; receipt?: Receipt }
  /** The server has confirmed more of what was delivered to a writer with receipts. */
  | { is: 'receipt'; receipt: Receipt }
  /** All ranks have moved past the steps `from` to `below`, so their histograms are whole. */
  | { is: 'passed'; from: number; below: number }
  /** `names`, here and below: the first metrics or files that are affected. Absent in older ledgers. */
  | { is: 'rejected'; batch: number; message: string; names?: Names }
  /** Rows that are not sent since they correct others. They are settled by this. */
  | { is: 'thinned'; from: number; to: number; points: number; cause: 'late'; names?: Names }
  /**
   * Of these rows only some are sent, as the backend's budget allows no more: `keep` is how many are left out
   * and how many are kept, in turn, from `from` on; what comes last is kept. `points`: of those left out.
   * `short`, in the same form: of which of them only the lead is sent (port.ts); absent: of none.
   */
  | {
    is: 'thinned'; from: number; to: number; points: number; cause: 'budget'; keep: readonly number[]
    short?: readonly number[]; names?: Names; shortNames?: Names
  }
  /** The backend was told of the end; `message`: and refused to hear of it. */
  | { is: 'ended'; status: string; message?: string }
)

type Names = readonly string[]

interface PartRejected {
  points: number
  message: string
  /** In a stream without points: how many items. */
  items?: number
  names?: Names
  /** The server did not say which: `names` are those of the whole batch. */
  among?: true
}

export interface OpenBatch {
  batch: number
  from: number
  to: number
  digest: string
  points: number
  at: number
}

export interface Plan {
  from: number
  to: number
  keep: readonly number[]
  short?: readonly number[]
}

/** How one backend stands, from its notes in order. Counts are points where nothing else is said. */
export interface Standing {
  /** All rows up to this one are delivered, thinned or rejected. */
  settled: number
  batches: number
  open: OpenBatch | null
  /** Which of the rows up to `to` are sent; null: all. */
  plan: Plan | null
  /** Of the last delivered batch. */
  cursor: Cursor
  delivered: number
  thinned: number
  rejected: number
  /** Rows of which only the lead was sent. */
  shortened: number
  /** Of what is no point: how many items were rejected. */
  rejectedItems: number
  resent: number
  /** What the server said of the last batch that it rejected. */
  refusal: string | null
  /** The first names that each cause has affected. */
  names?: Partial<Record<Omission['cause'], Names>>
  /** Some rejected names are only those of a partly rejected batch. */
  among?: true
  /** The part of `thinned` that came too late. */
  late?: number
  /** Why the backend refused to hear of the end. */
  endRefusal?: string | undefined
  /** The part of `delivered`, or of the settled assets, that the server does not have. */
  receipt?: Receipt
  /** Final status that the backend knows; null since rows came after it. */
  ended: string | null
}

export const newStanding = (): Standing => ({
  settled: 0, batches: 0, open: null, plan: null, cursor: null, delivered: 0, thinned: 0, rejected: 0,
  shortened: 0, rejectedItems: 0, resent: 0, refusal: null, ended: null,
})

/** The only way in, live and on replay. A note that does not fit (a damaged ledger) changes nothing. */
export function applyNote(standing: Standing, note: OutboxNote): void {
  const { open } = standing
  if (note.is === 'passed') return
  if (note.is === 'receipt') standing.receipt = note.receipt
  else if (note.is === 'reset') {
    for (const field of Object.keys(standing)) Reflect.deleteProperty(standing, field)
    Object.assign(standing, newStanding())
  } else if (note.is === 'ended') {
    standing.ended = note.status
    if ((note.message ?? standing.endRefusal) !== undefined) standing.endRefusal = note.message
  } else if (note.is === 'thinned') {
    if (open !== null || note.from !== standing.settled + 1) return
    if (note.cause === 'late') {
      standing.settled = note.to
      standing.late = (standing.late ?? 0) + note.points
      addNames(standing, 'late', note.names)
    } else {
      addNames(standing, 'downsampled', note.names)
      addNames(standing, 'shortened', note.shortNames)
      const { from, to, keep, short } = note
      standing.plan = { from, to, keep, ...short === undefined ? {} : { short } }
      standing.shortened += (short ?? []).reduce((sum, count, i) => sum + (i % 2) * count, 0)
    }
    standing.thinned += note.points
  } else if (note.is === 'batch') {
    if (open !== null || note.from !== standing.settled + 1 || note.batch !== standing.batches + 1) return
    const { batch, from, to, digest, points, at } = note
    standing.open = { batch, from, to, digest, points, at }
    standing.batches = batch
    standing.ended = null
  } else if (open !== null && open.batch === note.batch) {
    if (note.is === 'again') standing.resent += open.points
    else if (note.is === 'delivered' || note.is === 'rejected') {
      standing.settled = open.to
      standing.open = null
      if (standing.plan !== null && standing.settled >= standing.plan.to) standing.plan = null
      standing[note.is] += open.points
      if (note.is === 'delivered') {
        standing.cursor = note.cursor
        if (note.receipt !== undefined) standing.receipt = note.receipt
        if (note.rejected === undefined) return
        standing.delivered -= note.rejected.points
        standing.rejected += note.rejected.points
        standing.refusal = note.rejected.message
        standing.rejectedItems += note.rejected.items ?? 0
        if (note.rejected.among === true) standing.among = true
        addNames(standing, 'rejected', note.rejected.names)
      } else {
        standing.refusal = note.message
        standing.rejectedItems += open.to - open.from + 1
        addNames(standing, 'rejected', note.names)
      }
    }
  }
}

function addNames(standing: Standing, cause: Omission['cause'], names: Names | undefined): void {
  if (names === undefined) return
  standing.names = { ...standing.names, [cause]: firstNames([...standing.names?.[cause] ?? [], ...names]) }
}

/** The field `names` of a note; absent if there are none. */
export function namesField(all: Iterable<string | undefined>): { names?: Names } {
  const names = firstNames(all)
  return names.length === 0 ? {} : { names }
}

/**
 * The same part of the points counts as rejected as of the values that were sent.
 * @param sent The names in the batch.
 */
export function deliveredOf(
  { batch, points, from, to }: OpenBatch, { cursor = null, rejected }: Extract<Outcome, { is: 'done' }>,
  sent: () => Iterable<string | undefined> = () => [],
): Omit<Extract<OutboxNote, { is: 'delivered' }>, 'backend'> {
  if (rejected === undefined) return { is: 'delivered', batch, cursor }
  const { part, message, metrics } = rejected
  const items = points === 0 ? Math.ceil((to - from + 1) * part) : 0
  const named = namesField(part === 0 ? [] : metrics ?? sent())
  const isAmong = named.names !== undefined && metrics === undefined && part < 1
  return {
    is: 'delivered', batch, cursor,
    rejected: {
      points: Math.ceil(points * part), message, ...items > 0 && { items }, ...named,
      ...isAmong && { among: true },
    },
  }
}

/** The counts with the receipt applied, so that `delivered` is what the server has confirmed. */
export function confirmedOf<Counts extends Pick<Standing, 'delivered' | 'thinned'>>(
  counts: Counts, { pending, late, downsampled }: Receipt = { pending: 0 },
): Counts {
  const omitted = (late?.points ?? 0) + (downsampled?.points ?? 0)
  return { ...counts, delivered: counts.delivered - pending - omitted, thinned: counts.thinned + omitted }
}

/** Items that were put aside: settled, and not delivered until the end is. */
export const asideOf = ({ cursor, ended }: Readonly<Standing>): number =>
  ended !== null ? 0 : Array.isArray(cursor?.['aside']) ? cursor['aside'].length
    : Number(cursor?.['pending'] ?? 0)

/** Which rows never went out, thinned or refused, and which in short. Asked for in order. */
export class Gone {
  private readonly ranges: { from: number; to: number }[] = []
  private readonly plans: Plan[] = []
  private batch: { from: number; to: number } | null = null
  private at = 0

  note(note: OutboxNote): void {
    const { ranges } = this
    if (note.is === 'batch') this.batch = note
    else if (note.is === 'rejected' && this.batch !== null) ranges.push(this.batch)
    else if (note.is === 'thinned' && note.cause === 'late') ranges.push(note)
    else if (note.is === 'thinned' && note.cause === 'budget') {
      if (note.short !== undefined) this.plans.push(note)
      let at = note.from
      for (const [i, count] of note.keep.entries()) {
        if (i % 2 === 0 && count > 0) ranges.push({ from: at, to: at + count - 1 })
        at += count
      }
    }
  }

  seal(): void {
    this.ranges.sort((a, b) => a.from - b.from)
  }

  has(n: number): boolean {
    while (this.at < this.ranges.length && this.ranges[this.at]!.to < n) this.at++
    return n >= (this.ranges[this.at]?.from ?? Infinity)
  }

  isShort(n: number): boolean {
    while (this.plans.length > 0 && this.plans[0]!.to < n) this.plans.shift()
    return this.plans.length > 0 && isShort(this.plans[0]!, n)
  }
}

/** How many of the rows `from` to `to` a plan keeps; all of those beyond it. */
export function keptOf(plan: Plan | null, from: number, to: number): number {
  if (plan === null || from > to) return Math.max(0, to - from + 1)
  let kept = Math.max(0, to - Math.max(from, plan.to + 1) + 1)
  let at = plan.from
  for (const [i, count] of plan.keep.entries()) {
    if (at > to) break
    if (i % 2 === 1) kept += Math.max(0, Math.min(to, at + count - 1) - Math.max(from, at) + 1)
    at += count
  }
  return kept
}

/** Whether only the lead of row `n` is sent. */
export const isShort = ({ from, to, short }: Pick<Plan, 'from' | 'to' | 'short'>, n: number): boolean =>
  short !== undefined && n >= from && n <= to && keptOf({ from, to, keep: short }, n, n) > 0

/** The form of a note, of rows in order. */
export function keepOf(from: number, kept: readonly { n: number }[]): number[] {
  const keep: number[] = []
  let at = from
  for (let i = 0; i < kept.length;) {
    const start = kept[i]!.n
    let end = start
    while (kept[++i]?.n === end + 1) end++
    keep.push(start - at, end - start + 1)
    at = end + 1
  }
  return keep
}

/** A job that only adds a summary or parameters has no row that would open its trackers' runs again. */
export function reopen(standings: ReadonlyMap<string, Standing>): void {
  for (const [stream, standing] of standings) if (!stream.includes('/')) standing.ended = null
}
