/** What is known of rows that mix batches or hide values. Pure. */
import { WARNED_METRICS_MAX } from '../../record/row-warnings.ts'
import type { RowWarning } from '../../record/run-status.ts'
import type { Metrics } from '../metrics.ts'
import type { Member } from '../model.ts'
import type { RowReport } from '../types.ts'
import { modeAt } from './merge-rules.ts'

export class RowWarnings {
  /** One for each kind and role. */
  private readonly all: { latest: RowReport; metrics: Set<string> }[] = []

  add(reports: readonly RowReport[]): void {
    for (const report of reports) {
      const known = this.find(report)
      if (known === undefined) {
        this.all.push({ latest: report, metrics: new Set(report.metrics) })
        continue
      }
      // Ranks, steps and counts hold only for the metrics that they were found in.
      const isSpecific = 'ranks' in report
      if (isSpecific) known.metrics.clear()
      for (const name of report.metrics) known.metrics.add(name)
      if (isSpecific || report.member > known.latest.member) known.latest = report
    }
  }

  /** Whether it has the metric, in a warning about a process with an index from `firstMember` on. */
  has(about: Pick<RowReport, 'kind' | 'role'>, metric: string, firstMember: number): boolean {
    const known = this.find(about)
    return known !== undefined && known.latest.member >= firstMember && known.metrics.has(metric)
  }

  /** Those about a process with an index from `firstMember` on. */
  list(firstMember = 0): RowWarning[] {
    return this.all.flatMap(({ latest: { member, ...problem }, metrics: names }) => {
      const metrics: string[] = []
      for (const name of names) if (metrics.push(name) === WARNED_METRICS_MAX) break
      return member < firstMember ? [] : { ...problem, metrics, metricCount: names.size }
    })
  }

  private find({ kind, role }: Pick<RowReport, 'kind' | 'role'>): RowWarnings['all'][number] | undefined {
    return this.all.find(({ latest }) => latest.kind === kind && latest.role === role)
  }
}

/** Takes what a process says about its own steps in a `facts` record. Returns what that shows at once. */
export function takeStepFacts(
  metrics: Metrics,
  member: Member,
  seq: number,
  { repeatedMetric: name }: Record<string, unknown>,
): RowReport[] {
  if (typeof name !== 'string' || member.rank === null) return []
  const role = member.rank.role.name
  const metric = metrics.get(name, role)
  const isCombined = metric !== undefined && modeAt(metrics.merges.modesOf(member, metric), seq) !== 'last'
  return isCombined ? [] : [{ kind: 'repeated-step', role, metrics: [name], member: member.index }]
}
