/** Finds replicas whose parameters differ although they must be equal. */
import { least } from '../../base/extremes.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { stepText, type FindingStep } from '../../record/finding-text.ts'
import { ranksText } from '../../record/rank-text.ts'
import { stepOfUpdate } from '../steps.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, Verdict } from '../types.ts'
import { DRIFT_CHECKS, EVIDENCE_WAIT_MS, PENDING_CHECKS_MAX, REPLICA_SETS_MAX } from './limits.ts'
import { type Group, groupOf, numberOf, partition, ranksOf, roleField } from './peers.ts'

/** One rank's checksums of one window of tensors. */
interface Sample {
  rank: number
  step: number
  /** Identifies the window and the shapes of its tensors. */
  layout: number
  parameters: number
  gradients: number | null
  /** Set if DDP keeps the parameters equal in this group. */
  group: Group | null
}

/** A window whose parameters differed in the latest checks. */
interface Difference {
  step: number
  checks: number
  gradients: number | null
}

/** Without DDP, ranks count as replicas while their averaged gradients are identical, bit for bit. */
function replicasOf(samples: Iterable<Sample>): Sample[][] {
  const sets = partition(samples, ({ layout, group, gradients }) => {
    if (group !== null) return `${layout} group ${group.id}`
    return gradients === null || gradients === 0 ? null : `${layout} ${gradients}`
  })
  return sets.filter((set) => set.length > 1 && set.length === (set[0]!.group?.size ?? set.length))
}

function findingOf(id: string, launch: Launch, set: readonly Sample[], at: FindingStep): FindingDraft {
  const majority = partition(set, (one) => one.parameters).find(({ length }) => 2 * length > set.length)
  const ranks = majority ? ranksOf(set.filter((one) => one.parameters !== majority[0]!.parameters)) : []
  const since = at.step === null ? '' : `, first seen at ${stepText(at)}`
  const message = majority
    ? `The parameters of ${ranksText(ranks)} differ from those of the other ${majority.length} replicas` +
      `${since}. Look for an update that only some ranks make.`
    : `The parameters of ${ranksText(ranksOf(set))} differ${since}; origin unknown. ` +
      'Check that the replicas start out equal and that gradients are averaged.'
  return { id, kind: 'drift', level: 'warning', ranks, ...roleField(launch.role), ...at, message }
}

class LaunchDrift {
  /** By the number of the check, until all ranks have reported it. */
  readonly #pending = new Map<number, { at: number; samples: Map<number, Sample> }>()
  /** By the ranks of a set of replicas, then by window. */
  readonly #differences = new Map<string, Map<number, Difference>>()

  check(launch: Launch, { now, final, findings }: DetectorInput, verdict: Changes): void {
    this.#collect(launch, now)
    for (const [number, { at, samples }] of [...this.#pending].sort(([a], [b]) => a - b)) {
      const isOverdue = final || now - at >= EVIDENCE_WAIT_MS || this.#pending.size > PENDING_CHECKS_MAX
      if (samples.size < launch.worldSize && !isOverdue) return
      this.#pending.delete(number)
      for (const set of replicasOf(samples.values())) this.#compare(launch, set, findings, verdict)
    }
  }

  #collect({ processes }: Launch, at: number): void {
    for (const { rank, records } of processes) {
      for (const record of records) {
        if (record.type !== 'replica') continue
        const { check, step, layout, parameters } = record
        if (typeof check !== 'number' || typeof step !== 'number') continue
        if (typeof layout !== 'number' || typeof parameters !== 'number') continue
        const [gradients, group] = [numberOf(record['gradients']), groupOf(record['group'])]
        if (!this.#pending.has(check)) this.#pending.set(check, { at, samples: new Map() })
        this.#pending.get(check)!.samples.set(rank, { rank, step, layout, parameters, gradients, group })
      }
    }
  }

  #compare(launch: Launch, set: readonly Sample[], findings: readonly Finding[], verdict: Changes): void {
    const { layout, parameters, gradients, group, step } = set[0]!
    const ranks = ranksOf(set)
    const [key, id] = [ranks.join(), `drift:${launch.id}:${ranks[0]}`]
    const windows = this.#differences.get(key) ?? new Map<number, Difference>()
    if (set.every((one) => one.parameters === parameters)) {
      if (!windows.delete(layout) || windows.size > 0) return
      this.#differences.delete(key)
      verdict.resolve.push(id)
      return
    }
    if (!this.#differences.has(key) && this.#differences.size >= REPLICA_SETS_MAX) return
    const before = windows.get(layout)
    // A constant gradient is the same on all ranks without any averaging.
    if (group === null && before?.gradients === gradients) return
    const difference = { step: before?.step ?? step, checks: (before?.checks ?? 0) + 1, gradients }
    this.#differences.set(key, windows.set(layout, difference))
    if (difference.checks < DRIFT_CHECKS) return
    const known = findings.find((one) => one.id === id && one.resolvedAt === undefined)
    const first = least([...windows.values()].map((one) => one.step))
    const draft = findingOf(id, launch, set, stepOfUpdate(launch, first))
    // The first verdict is the closest to the cause.
    if (known === undefined && !verdict.findings.some((one) => one.id === id)) verdict.findings.push(draft)
  }
}

interface Changes {
  findings: FindingDraft[]
  resolve: string[]
}

export class DriftDetector implements Detector {
  readonly name = 'drift'
  #launches = new Map<string, LaunchDrift>()

  check(input: DetectorInput): Verdict {
    const verdict: Changes = { findings: [], resolve: [] }
    this.#launches = new Map(
      input.launches.map(({ id }) => [id, this.#launches.get(id) ?? new LaunchDrift()]),
    )
    for (const launch of input.launches) {
      // NaNs have many bit patterns, and spread to the replicas at different times.
      const hasNaN =
        launch.processes.some(({ latest }) => latest.has('nonfinite')) ||
        input.findings.some(({ id }) => id === `nonfinite:${launch.id}`)
      if (!hasNaN) this.#launches.get(launch.id)!.check(launch, input, verdict)
    }
    return verdict
  }
}
