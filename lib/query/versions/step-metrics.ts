/** Reads the values of one step from a ledger, merged over ranks, as an artifact version has them. */
import { valueAt } from '../../base/assert.ts'
import type { Ledger } from '../../ledger/index.ts'
import { ARTIFACT_METRICS_MAX, STEP_SPAN_ENTRIES_MAX } from '../limits.ts'
import type { State } from '../../state/index.ts'
import { append, partOf, resultOf, type Part } from '../../state/rows/combine.ts'
import { precedes } from '../../state/membership/launches.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { shapedGroups } from '../../state/shaped-groups.ts'
import { modeAt } from '../../state/rows/merge-rules.ts'
import { valueOf } from '../../state/rows/mesh.ts'
import type { Metric, Rank, Shape } from '../../state/model.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { newSample, reduce } from '../../state/rows/reduce.ts'
import type { Moment, Save, Span } from '../../state/metadata/saved-steps.ts'
import { Collector } from '../core-records.ts'
import { passAt, type Trace } from './core-counters.ts'
import { launchAt, Passes, type Logged } from './core-step-metrics.ts'
import { collect, decoded, outlined } from '../reading.ts'

type Shaped = Logged & { shape: Shape }

export class StepMetrics {
  readonly #state: State
  readonly #step: number
  /** In the order of logging. */
  readonly #records = new Map<Metric, Map<Rank, Shaped[]>>()

  /** Reads the step as far as `state` has applied the ledger. */
  constructor(ledger: Ledger, state: State, step: number) {
    this.#state = state
    this.#step = step
    for (const record of recordsAt(ledger, state, step).filter(({ member }) => !member.isDerived)) {
      for (const metric of record.shape.metrics) {
        const byRank = this.#records.get(metric) ?? new Map<Rank, Shaped[]>()
        const rank = record.member.rank!
        if (!byRank.has(rank)) byRank.set(rank, [])
        byRank.get(rank)!.push(record)
        this.#records.set(metric, byRank)
      }
    }
  }

  /** The first record of a trace, in the pass of a save. */
  firstOf({ member, families }: Trace, save: Moment): Moment | undefined {
    if (!member?.rank) return undefined
    const { rank } = member
    return families
      .flatMap(({ metrics }) => this.#records.get(metrics[0]!)?.get(rank) ?? [])
      .filter((one) => one.member === member && passOf(member, one.seq) === passAt(member, save))
      .sort((a, b) => a.seq - b.seq)[0]
  }

  /**
   * `save` is one of the state's saves, or one that is being committed. `unsealed`: the metrics that are left
   * out because their row still waits for other ranks.
   */
  of(
    save: Save,
    isWanted: (metric: Metric, record: Moment) => boolean,
  ): { metrics: Record<string, number>; unsealed: Metric[] } {
    const [step, { saves, rewinds }] = [this.#step, this.#state.savedSteps]
    const siblings = [...new Set([...(saves.get(step) ?? []), save])].filter(({ name }) => name === save.name)
    const passes = new Map(
      this.#state.roster.ranks.map((rank) => [rank, new Passes(rank, rewinds, step, save, siblings)]),
    )
    const values: [string, number][] = []
    const unsealed: Metric[] = []
    for (const [metric, byRank] of [...this.#records].sort(([a], [b]) => a.id - b.id)) {
      if (values.length === ARTIFACT_METRICS_MAX) break
      const ranks = [...byRank]
        .sort(([a], [b]) => a.rank - b.rank)
        .map(([rank, records]) => [rank, records.filter((one) => isWanted(metric, one))] as const)
      if (ranks.every(([, records]) => records.length === 0)) continue
      if (!metric.family.sealed.has(step)) {
        unsealed.push(metric)
        continue
      }
      // A rank that the saving launch no longer has would contribute its value from an earlier one.
      const saver = launchAt(this.#state.timeline.launches.of({ name: metric.role }), save)
      const isCurrent = ({ member }: Shaped): boolean =>
        saver === undefined || !precedes(member.launch!, saver)
      let chosen = ranks.map(([rank, records]) => passes.get(rank)!.own(records.filter(isCurrent)))
      if (chosen.includes(null)) continue
      if (!chosen.some(Boolean)) chosen = ranks.map(([rank, records]) => passes.get(rank)!.borrowed(records))
      const found = chosen.filter((record): record is Shaped => Boolean(record))
      const value = this.#merge(metric, ofLastLaunch(found))
      if (value !== null) values.push([this.#nameOf(metric), value])
    }
    return { metrics: Object.fromEntries(values), unsealed }
  }

  #nameOf(metric: Metric): string {
    const { name, role } = metric
    return this.#state.inside().metrics.get(name) === metric ? name : `${name}/role/${role}`
  }

  #merge(metric: Metric, records: readonly Shaped[]): number | null {
    if (records.length === 0) return null
    const sample = newSample(records.length)
    for (const record of records) {
      const { member, value, weight } = this.#combined(metric, record)
      sample.ranks[sample.n] = member.rank!.rank
      sample.holders[sample.n] = member
      sample.weights[sample.n] = weight
      sample.values[sample.n++] = value
    }
    return valueOf(sample, reduce(sample), this.#state.inside().metrics.viewOf(metric))
  }

  /** The record's value, combined with the earlier ones of its pass if the metric has `merge=`. */
  #combined(metric: Metric, { member, seq: last }: Shaped): Part {
    const { merges } = this.#state.inside().metrics
    const modes = merges.modesOf(member, metric)
    const own = this.#records
      .get(metric)!
      .get(member.rank!)!
      .filter((one) => one.member === member && one.seq <= last)
      .filter(({ seq }) => passOf(member, seq) === passOf(member, last))
    const parts: Part[] = []
    for (const { seq, shape, values, weight } of own.sort((a, b) => a.seq - b.seq)) {
      const next = partOf(member, modeAt(modes, seq), seq, values[shape.column.get(metric)!]!, weight)
      append(parts, next, metric, this.#step, merges)
    }
    return resultOf(parts)!
  }
}

function ofLastLaunch(records: readonly Shaped[]): Shaped[] {
  const launches = [...new Set(records.map(({ member }) => member.launch!))]
  return records.filter(({ member }) => !launches.some((launch) => precedes(member.launch!, launch)))
}

function* collectedAt(ledger: Ledger, state: State, step: number, span: Span): Generator<Shaped> {
  const { members, metrics } = state.inside()
  const collector = new Collector(metrics.list, members, { from: step, to: step + 1 })
  const reading = collect(ledger, { members, pos: state.pos }, collector, span)
  while (reading.next().done !== true);
  for (const { member, shape, n, seqs, times, weights, columns } of collector.all()) {
    for (let i = 0; i < n && member.launch !== null && isAccepted(member); i++) {
      const values = Float64Array.from(columns, (column) => column?.[i] ?? NaN)
      const [seq, time] = [valueAt(seqs, i), valueAt(times, i)]
      yield { member, shape, seq, time, weight: weights?.[i] ?? NaN, values }
    }
  }
}

function recordsAt(ledger: Ledger, state: State, step: number): Shaped[] {
  // A batch that was sent again can overlap an earlier one.
  const records = new Map<string, Shaped>()
  const add = (one: Shaped): unknown =>
    records.set(`${one.member.instance} ${one.seq} ${one.shape.metrics[0]?.id}`, one)
  for (const { first, last } of state.savedSteps.spansOf(step)) {
    if (last - first > STEP_SPAN_ENTRIES_MAX) {
      for (const one of collectedAt(ledger, state, step, { first, last })) add(one)
      continue
    }
    for (const entry of ledger.entries(first)) {
      if (entry.pos > last) break
      if (entry.type !== 'batch') continue
      const member = state.roster.get(entry.instance)
      if (member === undefined || member.launch === null || !isAccepted(member)) continue
      const hasStep = outlined(entry.data)?.groups.some(({ steps }) => steps.includes(step)) ?? false
      const batch = hasStep ? decoded(entry.data) : null
      for (const [shape, group] of batch === null ? [] : shapedGroups(member, batch, batch.groups)) {
        const { count, steps, seqs, times, weights } = group
        for (let i = steps.indexOf(step); i >= 0 && i < count; i = steps.indexOf(step, i + 1)) {
          const values = Float64Array.from(shape.metrics, (_, column) => group.values[i + count * column]!)
          add({ member, shape, seq: seqs[i]!, time: times[i]!, weight: weights?.[i] ?? NaN, values })
        }
      }
    }
  }
  return [...records.values()].sort((a, b) => (a.member === b.member ? a.seq - b.seq : a.time - b.time))
}
