/** Directories of many ended runs, which would take minutes to produce with real jobs. */
import { mkdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { writeJson } from '../../lib/ledger/json-file.ts'
import { statusPath } from '../../lib/ledger/run-paths.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { runIdOf } from '../../lib/record/run-id.ts'
import type { MetricStatus, RunStatus } from '../../lib/record/run-status.ts'

const START = Date.UTC(2026, 0, 1)

export const idOf = (n: number): string => runIdOf(START + 60_000 * n, n.toString(16).padStart(6, '0'))

export function metricOf(metric: string, value: MetricStatus['value'], more = {}): MetricStatus {
  const spread = { min: value, max: value, minRank: 0, maxRank: 0, count: 1, expected: 1, sealed: true }
  return { metric, role: 'default', step: 9, value, ...spread, ...more }
}

/** Writes the status of run `n`, named `trial-n`, and returns its directory. */
export function writeRun(parent: string, n: number, metrics: MetricStatus[], more: Partial<RunStatus> = {}) {
  const dir = join(parent, idOf(n))
  const [startedAt, endedAt] = [START + 60_000 * n, START + 60_000 * n + 5000]
  mkdirSync(dir, { recursive: true })
  const status: RunStatus = {
    ...unknown({
      run: basename(dir),
      dir,
    }),
    key: `key-${n}`,
    project: 'p',
    name: `trial-${n}`,
    state: 'ended',
    status: 'finished',
    ranks: 1,
    startedAt,
    endedAt,
    updatedAt: endedAt,
    metrics,
    metricCount: metrics.length,
    params: [
      {
        key: 'lr',
        value: 10 ** -(n % 4),
      },
      {
        key: 'seed',
        value: n,
      },
    ],
    ...more,
  }
  writeJson(statusPath(dir), status, { mode: 0o644 })
  return dir
}
