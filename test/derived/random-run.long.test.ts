import { expect, test } from 'vitest'
import { audit, points, rows } from '../../lib/query/tables/export-rows.ts'
import { historyOf } from '../../lib/query/history.ts'
import { MemoryLedger } from '../state/desk.ts'
import { randomRun } from './random-run.ts'

test('random runs contain the cases that the property tests rely on', () => {
  const found = new Set<string>()
  for (let seed = 0; seed < 12; seed++) {
    const ledger = new MemoryLedger()
    ledger.append(randomRun(seed))
    for (const row of rows(ledger, { metric: '*', damaged: () => found.add('damaged') })) {
      if (row.amended) found.add('late')
      if (row.nan > 0) found.add('nan')
      if (row.role === 'actor') found.add('role')
      if (row.metric === 'sys/cpu') found.add('system')
    }
    if ([...points(ledger)].some(({ superseded }) => superseded)) found.add('superseded')
    const { members, metrics } = historyOf(ledger)
    if (metrics.merges.isUsed) found.add('merge')
    if (metrics.list.some((metric) => typeof metrics.viewOf(metric) !== 'string')) found.add('over')
    for (const member of members.list) {
      const { origin } = member.unpack()
      if (origin.inherited !== undefined) found.add('fork')
      if (origin.pool === true) found.add('pool')
    }
    for (const { duplicates, state } of audit(ledger).ranks) {
      if (duplicates > 0) found.add('resent')
      if (state === 'rank-conflict') found.add('conflict')
    }
  }
  expect([...found].sort()).toEqual([
    'conflict',
    'damaged',
    'fork',
    'late',
    'merge',
    'nan',
    'over',
    'pool',
    'resent',
    'role',
    'superseded',
    'system',
  ])
})
