/** Turns the records of each wanted metric into a plan for its rows or points, sampled if that is asked. */
import type { Ledger } from '../../ledger/index.ts'
import type { Family, Metric } from '../../state/model.ts'
import { orderOf, type Order } from '../core-order.ts'
import { Collector } from '../core-records.ts'
import { chooseSteps, orderAt, Profile } from '../charts/core-samples.ts'
import { selections, type History, type ReadOptions } from '../history.ts'
import { EXPORT_BYTES_MAX, PLANS_KEPT } from '../limits.ts'
import { collect, collectUnmatched } from '../reading.ts'

export interface TableOptions extends ReadOptions {
  /** At most this many steps per metric and role. */
  samples?: number
  /** Adds the columns `x` and `stepMetric`. */
  x?: boolean | undefined
  /** The rows that rewinds and restarts have replaced, instead of the surviving ones. */
  abandoned?: boolean | undefined
}

export interface Planner<Plan> {
  /** The part that is the same for all metrics of a family. */
  shared: (order: Order, metric: Metric) => Plan
  /** Completes it for one metric. */
  own: (shared: Plan, metric: Metric) => Plan
  /** Adds the values that samples are chosen by. */
  describe: (profile: Profile, metric: Metric, plan: Plan) => void
}

/** A metric that is too large for memory has several plans, in the order of their steps. */
export function* plansOf<Plan>(
  ledger: Ledger,
  history: History,
  options: TableOptions,
  planner: Planner<Plan>,
): Generator<{ metric: Metric; plan: Plan }> {
  const { samples, steps: range } = options
  const sharedFor = perFamily((order, metric) => ({
    shared: planner.shared(order, metric),
    order: samples === undefined ? null : order,
  }))
  let [profile, isSplit] = [new Profile(), false]
  for (const { metric, collector } of selections(ledger, history, options)) {
    const { shared, order } = sharedFor(metric, collector)
    const plan = planner.own(shared, metric)
    if (samples === undefined) {
      yield { metric, plan }
      continue
    }
    planner.describe(profile, metric, plan)
    if (collector.upTo <= Math.min(range?.[1] ?? Infinity, Number.MAX_SAFE_INTEGER)) {
      isSplit = true
      continue
    }
    const steps = chooseSteps(profile, samples)
    const orders = isSplit ? readAgain(ledger, history, metric, steps, options) : [orderAt(order!, steps)]
    for (const one of orders) yield { metric, plan: planner.own(planner.shared(one, metric), metric) }
    profile = new Profile()
    isSplit = false
  }
}

/** The earlier parts of a split metric are no longer in memory when its steps are chosen. */
function* readAgain(
  ledger: Ledger,
  history: History,
  metric: Metric,
  only: ReadonlySet<number>,
  { bytesMax = EXPORT_BYTES_MAX, withUnmatchedCalls }: ReadOptions,
): Generator<Order> {
  for (let from = 0; from < Infinity;) {
    const collector = new Collector([metric], history.members, { only, from, bytesMax })
    const reading = collect(ledger, history, collector)
    while (reading.next().done !== true);
    if (withUnmatchedCalls === true) collectUnmatched(ledger, history, collector)
    yield orderOf(collector.of(metric.family))
    from = collector.upTo
  }
}

/** Metrics of one family share a plan. */
function perFamily<Plan>(
  make: (order: Order, metric: Metric) => Plan,
): (metric: Metric, collector: Collector) => Plan {
  const plans = new Map<Family, Plan>()
  let current: Collector | null = null
  return (metric, collector) => {
    const { family } = metric
    if (current !== collector) plans.clear()
    current = collector
    const plan = plans.get(family) ?? make(orderOf(collector.of(family)), metric)
    plans.set(family, plan)
    if (plans.size > PLANS_KEPT) plans.delete(plans.keys().next().value!)
    return plan
  }
}
