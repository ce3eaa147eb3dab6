/**
 * The books of an instance (docs/reference/rows.md) from what the ledger says of it. Pure.
 *
 * In: a member, its points in open rows. Out: its books, and a sentence per equation that does not hold.
 * `logged` is the owner's own count, so it can contradict the ledger: what it proves and nothing explains is
 * `missing`.
 */
import { NO_BOOKS, type BooksStatus } from '../../record/run-status.ts'
import { attemptOf, isInherited } from '../membership/members.ts'
import type { Member } from '../model.ts'
import { rankLabel, roleField, roleOf } from '../membership/roles.ts'
import type { InstanceBooks } from '../types.ts'

/** `aside`: a ledger of this run was lost, so nobody else has what it acknowledged. */
export function booksOf(member: Member, open: number, aside: boolean): InstanceBooks {
  const details = member.unpack()
  const held = details.held.reduce((sum, { points }) => sum + points, 0)
  const { state, instance } = member
  const { admitted, delivered, superseded, rejected, refused, duplicates } = details
  return {
    instance, ...roleField(roleOf(details.origin)), rank: details.origin.rank, attempt: attemptOf(member),
    state, admitted, duplicates,
    underway: details.ended?.underway ?? 0, ...isInherited(member) && { inherited: true as const },
    ...member.isDerived && { derivedFrom: details.origin.derivedFrom },
    ...logging(member, aside), refused: Math.max(refused, details.ended?.refused ?? 0),
    holes: holesOf(member), ...details.unmatched !== undefined && { unmatched: details.unmatched },
    local: { delivered, superseded, rejected, pending: open + held },
  }
}

type Logging = Pick<InstanceBooks, 'logged' | 'lost' | 'pending' | 'missing' | 'estimated'>

function logging(member: Member, aside: boolean): Logging {
  const details = member.unpack()
  const { soft } = member
  const { admitted, ended } = details
  if (member.isDerived) return { logged: admitted, lost: 0, pending: 0, missing: 0, estimated: false }
  const lost = Math.max(details.lostInBand, ended?.lost ?? 0) + details.lostSkipped
  const known = admitted + lost
  if (ended === null) {
    const logged = Math.max(lost + (details.waiting?.at(-1)?.admitted ?? admitted), known, soft?.logged ?? 0)
    return { logged, lost, pending: logged - known, missing: 0, estimated: true }
  }
  const counted = Math.max(ended.logged, Number(details.end?.logged ?? 0))
  const exact = ended.estimated !== true && details.end !== null
  if (counted <= known) {
    // A process that was killed may have written a record before it could count it.
    return { logged: exact ? counted : known, lost, pending: 0, missing: 0, estimated: !exact }
  }
  const rest = counted - known
  const unexplained = { logged: counted, lost, pending: 0, missing: rest, estimated: !exact }
  if (holesOf(member).length > 0) return unexplained
  // Another ledger acknowledged what came before `first`: those points are in its books.
  const elsewhere = details.ledgerBefore !== null && !aside
  if (elsewhere) return { logged: known, lost, pending: 0, missing: 0, estimated: !exact }
  // A skip of damaged records cannot say what they held, nor can the last beat of a node that vanished.
  const explained = details.skips > 0 || details.first > 1 || ended.estimated === true
  if (explained) return { logged: counted, lost: lost + rest, pending: 0, missing: 0, estimated: !exact }
  return unexplained
}

/** Ranges of seq that should be in the ledger and are not. */
function holesOf(member: Member): [number, number][] {
  const { holes, ended, acked } = member.unpack()
  return ended !== null && ended.seq > acked ? [...holes, [acked + 1, ended.seq]] : holes
}

/** One sentence per equation that does not hold; none when the books of this instance balance. */
export function problemsOf(books: InstanceBooks): string[] {
  const { logged, admitted, lost, pending, missing, holes, local } = books
  const who = `${rankLabel(books.role, books.rank)} (attempt ${books.attempt}, instance ${books.instance})`
  const problems: string[] = []
  if (holes.length > 0) {
    const ranges = holes.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(', ')
    problems.push(`${who}: records ${ranges} are not in the ledger; points missing: ${missing}`)
  } else if (missing > 0) {
    problems.push(`${who}: points missing: ${missing} of ${logged} logged`)
  }
  if (admitted + lost + pending + missing !== logged) {
    problems.push(
      `${who}: logged ${logged} does not equal admitted ${admitted} + lost ${lost} + pending ${pending}`)
  }
  const sorted = local.delivered + local.superseded + local.rejected + local.pending
  if (sorted !== admitted) {
    problems.push(`${who}: admitted ${admitted} does not equal delivered ${local.delivered} + superseded `
      + `${local.superseded} + rejected ${local.rejected} + pending ${local.pending}`)
  }
  return problems
}

const WHOLE = ['logged', 'admitted', 'lost', 'pending', 'refused'] as const
const OF_LOCAL = ['superseded', 'rejected'] as const

/** `earlier`: further totals to add. */
export function totalOf(books: Iterable<InstanceBooks>, earlier: readonly BooksStatus[] = []): BooksStatus {
  const total = { ...NO_BOOKS }
  let unmatched = earlier.reduce((sum, one) => sum + (one.unmatched ?? 0), 0)
  for (const book of books) {
    for (const name of WHOLE) total[name] += book[name]
    for (const name of OF_LOCAL) total[name] += book.local[name]
    total.merged += book.local.delivered
    total.open += book.local.pending
    unmatched += book.unmatched ?? 0
  }
  for (const name of Object.keys(total) as Exclude<keyof BooksStatus, 'unmatched'>[]) {
    for (const one of earlier) total[name] += one[name]
  }
  return unmatched > 0 ? { ...total, unmatched } : total
}
