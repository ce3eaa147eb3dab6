/** What ranks have assigned to `run.summary` (docs/reference/logging.md#summaries). Pure. */
import { greatest } from '../../base/extremes.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import { wasLeftBehind } from '../membership/elastic.ts'
import type { Metrics } from '../metrics.ts'
import { hasMetric, isOlder, rankOf, type CallShape, type Member, type Rank } from '../model.ts'
import { currentOf, voteOf } from './params.ts'
import { reducedEntry } from './reduced-values.ts'

/** The last assignment of a key on one rank. */
interface Assignment {
  member: Member
  /** Null: the rank has logged the key since, which in wandb replaces an assigned value. */
  json: string | null
  /** How often the rank has assigned the key in this launch. */
  count: number
  /** How many layouts the process had, which tells what it had logged by then. */
  layouts: number
}

export class Assignments {
  private readonly byKey = new Map<string, Map<Rank, Assignment>>()

  /** Takes the body of a `facts` record. */
  take(member: Member, { summary, unassigned }: Record<string, unknown>): void {
    if (typeof unassigned === 'string') this.set(member, unassigned, null)
    if (typeof summary !== 'object' || summary === null) return
    for (const [key, value] of Object.entries(summary)) this.set(member, key, JSON.stringify(value))
  }

  /** One entry for each key that has a value, in no order. */
  view(metrics: Metrics): ParamStatus[] {
    return [...this.byKey].flatMap(([key, ranks]) => {
      const current = currentOf(ranks.values())
      const byRole = Map.groupBy(current, ({ member }) => rankOf(member).role)
      const counted = [...byRole.values()].flatMap((all) => (isReduced(all) ? countedOf(all) : all))
      const said = counted.flatMap(({ member, json }) => (json === null ? [] : { member, json }))
      if (said.length === 0) return []
      return isReduced(said) ? reducedEntry(voteOf(key, said), said, metrics) : voteOf(key, said)
    })
  }

  /** Whether the key's value is that of a client which assigned `define_metric()`'s summaries itself. */
  isOld(key: string): boolean {
    return !isReduced(currentOf(this.byKey.get(key)?.values() ?? []))
  }

  private set(member: Member, key: string, json: string | null): void {
    const ranks = this.byKey.get(key) ?? new Map<Rank, Assignment>()
    this.byKey.set(key, ranks)
    const last = ranks.get(rankOf(member))
    if (last !== undefined && isReplaced(member, last.member)) return
    const count = (last?.member.launch === member.launch ? last.count : 0) + Number(json !== null)
    // Thousands of ranks may assign one large value.
    const [first] = ranks.values()
    const shared = first?.json === json ? first.json : json
    ranks.set(rankOf(member), { member, json: shared, count, layouts: member.layouts.size })
  }
}

const isReduced = (all: readonly { member: Member }[]): boolean =>
  all.every(({ member }) => !member.hasOldMergeRules)

/** A parent is older than its children, but may assign after them. */
function isReplaced(member: Member, other: Member): boolean {
  const isOfChild = other.isChild && other.launch === member.launch && !member.hasOldMergeRules
  return !isOfChild && isOlder(member, other)
}

/** Of the assignments of one role, those that describe the result. */
function countedOf(all: readonly Assignment[]): Assignment[] {
  const stayed = all.filter(({ member }) => !wasLeftBehind(member))
  const ranks = stayed.length > 0 ? stayed : all
  const replaced = greatest(ranks.map(({ json, count }) => (json === null ? count : -1)))
  const standing = ranks.filter(({ count }) => count > replaced)
  const most = greatest(standing.map(({ count }) => count))
  const later = standing.find((one) => !isInitial(one))
  const loggedBefore = later === undefined ? [] : [...shapesOf(later.member, later.layouts)]
  // Rank 0 may have logged something of its own before all ranks assigned the result of a first evaluation.
  const isOvertaken = ({ member, count }: Assignment): boolean => {
    const [first] = shapesOf(member)
    return count < most || loggedBefore.some((shape) => first?.metrics.some((one) => hasMetric(shape, one)))
  }
  return standing.filter((one) => !(isInitial(one) && isOvertaken(one)))
}

const isInitial = ({ member, layouts }: Assignment): boolean => shapesOf(member, layouts).next().done === true

/** What the script has logged in a process's first layouts. */
const shapesOf = ({ layouts }: Member, count = Infinity): IteratorObject<CallShape> =>
  layouts
    .values()
    .take(count)
    .map(({ shape }) => shape)
    .filter(({ isAutomatic }) => !isAutomatic)
