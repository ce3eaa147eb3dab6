/**
 * Keeps the metrics of a run's versions in the registry up to date, because validation may be logged at any
 * time after the checkpoint. A restarted aggregator updates every version again, so a kill loses nothing.
 */
import type { Registry } from '../../artifact/registry.ts'
import type { MetricsUpdate } from '../../artifact/types.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { Ledger } from '../../ledger/index.ts'
import { VERSION_METRICS_SLICE_MS } from '../limits.ts'
import { StepMetrics } from '../../query/step-metrics.ts'
import type { DueVersion } from '../../state/metadata/artifacts.ts'
import { lastOf } from '../../state/metadata/saved-steps.ts'
import type { State } from '../../state/index.ts'
import type { Metric } from '../../state/model.ts'

export class VersionMetrics {
  readonly #run: string
  readonly #ledger: Ledger
  readonly #state: State
  /** By step: metrics that were left out because their row still waited for other ranks. */
  readonly #unsealed = new Map<number, Metric[]>()

  constructor(run: string, ledger: Ledger, state: State) {
    this.#run = run
    this.#ledger = ledger
    this.#state = state
  }

  /** The values that are known when the version is committed. */
  initial({ key, name, step, at, missing }: DueVersion): Record<string, number> {
    if (step === null) return {}
    const by = lastOf(this.#state.artifacts.callsOf(key))
    return new StepMetrics(this.#ledger, this.#state, step).of({ name, version: 0, at, missing, by })
  }

  /** Whether `update` has work to do. */
  isStale(): boolean {
    const { stale } = this.#state.savedSteps
    for (const [step, metrics] of this.#unsealed) {
      if (!metrics.some(({ family }) => family.sealed.has(step))) continue
      this.#unsealed.delete(step)
      stale.add(step)
    }
    return stale.size > 0
  }

  /** Updates as many steps as fit into a time slice, newest first. @throws RankzeroError LEDGER. */
  update(registry: Registry): void {
    const { stale, saves } = this.#state.savedSteps
    const until = monotonicMs() + VERSION_METRICS_SLICE_MS
    const updates: MetricsUpdate[] = []
    for (const step of [...stale].reverse()) {
      const found = new StepMetrics(this.#ledger, this.#state, step)
      const unsealed = found.unsealed()
      if (unsealed.length > 0) this.#unsealed.set(step, unsealed)
      for (const save of saves.get(step)!) {
        const { name, version } = save
        updates.push({ name, version, run: this.#run, step, metrics: found.of(save) })
      }
      if (monotonicMs() > until) break
    }
    registry.setMetrics(updates)
    for (const { step } of updates) stale.delete(step!)
  }
}
