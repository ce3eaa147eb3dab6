/**
 * Recomputes the metrics of versions that registry format 1 stored. Those are the run's newest values at the
 * time of the commit, which may be of a later step, so retention must not rank by them.
 */
import { ruleFor } from '../../artifact/core-retention.ts'
import type { MetricsUpdate, Version } from '../../artifact/types.ts'
import type { Rule } from '../../config/core-rules.ts'
import { restoreReadState } from '../../query/restore.ts'
import { StepMetrics } from '../../query/step-metrics.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { neededBy } from './runs.ts'

/** Covers the versions that a `best` rule ranks and whose run is still here. @throws RankzeroError LEDGER. */
export function recomputeMetrics(
  versions: readonly Version[], rules: readonly Rule[], runs: readonly FoundRun[],
): MetricsUpdate[] {
  const wanted = versions.filter(({ name, metricsVerified }) =>
    !metricsVerified && (ruleFor(rules, name)?.best.length ?? 0) > 0)
  return runs.flatMap((found) => {
    const own = wanted.filter(({ run }) => run === found.run)
    return own.length === 0 ? [] : neededBy(found, (ledger) => {
      const state = restoreReadState(ledger)
      for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
      return own.flatMap(({ name, version, run, step }) => {
        if (step === null) return []
        const save = state.savedSteps.saves.get(step)
          ?.find((one) => one.name === name && one.version === version)
        return save === undefined ? []
          : [{ name, version, run, step, metrics: new StepMetrics(ledger, state, step).of(save) }]
      })
    })
  })
}
