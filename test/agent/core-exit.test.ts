import { expect, it } from 'vitest'
import { exitAction, type ExitFacts } from '../../lib/agent/core-exit.ts'
import { EXIT_FAILED_GRACE_MS } from '../../lib/agent/limits.ts'

const LAST_RANK: ExitFacts = {
  waitedMs: 0, exitTimeoutMs: 10_000, hasFailed: false, localRanks: 'none', isAggregatorLocal: true,
  openRanks: null, missingRanks: () => 'unknown',
}
const FAILED = { hasFailed: true, waitedMs: EXIT_FAILED_GRACE_MS }
const missing = (where: ReturnType<ExitFacts['missingRanks']>, waitedMs = 0): Partial<ExitFacts> =>
  ({ openRanks: 'missing', missingRanks: () => where, waitedMs })

it.each<[string, Partial<ExitFacts>, string]>([
  ['the last rank', {}, 'wait'],
  ['the last rank after a failure', FAILED, 'wait'],
  ['an early rank', { localRanks: 'independent' }, 'release'],
  ['the parent of a live rank', { localRanks: 'dependent', waitedMs: 9000 }, 'wait'],
  ['the failed parent of a live rank', { localRanks: 'dependent', ...FAILED }, 'release'],
  ['an early node with the aggregator', { openRanks: 'running', waitedMs: 9000 }, 'wait'],
  ['a failed node with the aggregator', { openRanks: 'running', ...FAILED }, 'release'],
  ['an early node without the aggregator', { openRanks: 'running', isAggregatorLocal: false }, 'release'],
  ['the only rank that its launcher has left', missing('gone'), 'abandon-missing'],
  ['a pod whose peers may still arrive', missing('remote', 4999), 'wait'],
  ['a pod whose peers are overdue', missing('remote', 5000), 'abandon-missing'],
  ['a rank whose siblings may be about to exit', missing('alive', 4999), 'wait'],
  ['a rank whose siblings go on without a logger', missing('alive', 5000), 'release'],
  ['a rank without a launcher', missing('unknown'), 'release'],
])('%s', (_, facts, action) => {
  expect(exitAction({ ...LAST_RANK, ...facts })).toBe(action)
})
