/**
 * Keeps the metrics of a run's versions in the registry up to date, because validation may be logged at any
 * time after the checkpoint. A restarted aggregator updates every version again, so a kill loses nothing.
 */
import type { Registry } from '../../artifact/registry.ts'
import type { MetricsUpdate } from '../../artifact/types.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { Ledger } from '../../ledger/index.ts'
import { VERSION_METRICS_SLICE_MS } from '../limits.ts'
import { finiteOnly, VersionValues, type Values } from '../../query/versions/version-values.ts'
import type { DueVersion } from '../../state/metadata/artifacts.ts'
import { lastOf } from '../../state/metadata/saved-steps.ts'
import type { State } from '../../state/index.ts'

export class VersionMetrics {
  readonly #run: string
  readonly #ledger: Ledger
  readonly #state: State
  /** By the step of versions. */
  readonly #awaited = new Map<number, Values['awaited']>()
  /** The steps that were read first since the last commit. What follows a save shows what its step counts. */
  readonly #provisional = new Set<number>()
  readonly #known = new Set<number>()
  #commitCount = 0

  constructor(run: string, ledger: Ledger, state: State) {
    this.#run = run
    this.#ledger = ledger
    this.#state = state
  }

  /** The values that are known when the version is committed. */
  initial({ key, name, step, at, missing }: DueVersion): Record<string, number> {
    if (step === null) return {}
    const by = lastOf(this.#state.artifacts.callsOf(key))
    const save = { name, version: 0, at, missing, by }
    return finiteOnly(new VersionValues(this.#ledger, this.#state).of(save, step).metrics)
  }

  /** Whether `update` has work to do. */
  isStale(): boolean {
    const { stale, commitCount } = this.#state.savedSteps
    if (commitCount > this.#commitCount) this.review()
    this.#commitCount = commitCount
    for (const [step, awaited] of this.#awaited) {
      if (!awaited.some((isReady) => isReady())) continue
      this.#awaited.delete(step)
      stale.add(step)
    }
    return stale.size > 0
  }

  /** Makes `update` read the newest versions once more. */
  review(): void {
    for (const step of this.#provisional) this.#state.savedSteps.stale.add(step)
    this.#provisional.clear()
  }

  /** Updates as many steps as fit into a time slice, newest first. @throws RankzeroError LEDGER. */
  update(registry: Registry): void {
    const { stale, saves } = this.#state.savedSteps
    const until = monotonicMs() + VERSION_METRICS_SLICE_MS
    const updates: MetricsUpdate[] = []
    const values = new VersionValues(this.#ledger, this.#state)
    for (const step of [...stale].reverse()) {
      const own = saves.get(step)!.map((save) => ({ save, ...values.of(save, step) }))
      const awaited = own.flatMap((one) => one.awaited)
      if (awaited.length > 0) this.#awaited.set(step, awaited)
      for (const { save: { name, version }, metrics } of own) {
        updates.push({ name, version, run: this.#run, step, metrics })
      }
      if (!this.#known.has(step)) this.#provisional.add(step)
      this.#known.add(step)
      if (monotonicMs() > until) break
    }
    registry.setMetrics(updates)
    for (const { step } of updates) stale.delete(step!)
  }
}
