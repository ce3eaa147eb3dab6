import { stripVTControlCharacters } from 'node:util'
import widthOf from 'string-width'
import { describe, expect, test } from 'vitest'
import type { ShownStatus } from '../../lib/reader/live-status.ts'
import { statusScreen } from '../../lib/cli/status/screen.ts'
import { GOOD_HEALTH, NO_BOOKS } from '../../lib/record/run-status.ts'

const NOW = 1_000_000

function statusOf(ranks: number, metrics: number, more: Partial<ShownStatus> = {}): ShownStatus {
  const members = Array.from({ length: ranks }, (_, rank) => ({
    rank, instance: 'i', attempt: 1, host: 'node1', pid: 100 + rank, procStart: 0, state: 'live',
    lastStep: 9, logged: 10,
    admitted: 10, lost: 0, pending: 0, refused: 0, backlogBytes: 0, lagMs: 20,
  }))
  const rows = Array.from({ length: metrics }, (_, at) => ({
    metric: `m${at}`, step: 9, value: 1, min: 1, max: 1, minRank: 0, maxRank: 0,
    count: ranks, expected: ranks, sealed: true,
  }))
  return {
    run: 'R', key: 'k', project: 'p', name: 'n', dir: '/r/R', host: 'node1', term: 1,
    state: 'live', status: null, reason: null, fault: null,
    ranks, startedAt: NOW - 5000, endedAt: null, updatedAt: NOW,
    failed: [], processes: [], members, params: [], metricCount: metrics, metrics: rows,
    backends: [], books: NO_BOOKS, health: GOOD_HEALTH, findings: [], ...more,
  }
}

const linesOf = (status: ShownStatus, rows: number, columns = 100, glob?: string): string[] =>
  stripVTControlCharacters(statusScreen(status, NOW, { rows, columns }, glob)).split('\n').slice(0, -1)

describe('a run on a terminal of any size', () => {
  test('is never higher nor wider, and says its state first', () => {
    const fault = 'the ledger takes nothing: no space left on the file system, see the log for what to do'
    for (const more of [{}, { fault }]) {
      for (const ranks of [0, 1, 8, 100]) {
        for (const metrics of [0, 1, 8, 300]) {
          for (const [rows, columns] of [[60, 200], [24, 80], [12, 60], [5, 40], [3, 20], [1, 10]] as const) {
            const lines = linesOf(statusOf(ranks, metrics, more), rows, columns)
            expect(lines.length).toBeLessThanOrEqual(Math.max(1, rows - 1))
            expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(columns)
            if (rows > 2) expect(lines[1]).toMatch(/^state {6}live/)
          }
        }
      }
    }
  })
  test('has health, then all ranks that fit, then metrics, and counts the rest', () => {
    const health = { ...GOOD_HEALTH, missing: '3' }
    const lines = linesOf(statusOf(8, 300, { health }), 24)
    expect(lines.slice(0, 3).map((line) => line.split(' ')[0])).toEqual(['run', 'state', 'health'])
    expect(lines.filter((line) => line.includes(' live ')).length).toBe(8)
    expect(lines.filter((line) => /^m\d/.test(line)).length).toBe(5)
    expect(lines.at(-1)).toBe('… 295 more metrics; filter with --metric GLOB')
  })
  test('leaves room for metrics when there are many ranks', () => {
    const lines = linesOf(statusOf(100, 300), 24)
    expect(lines).toContainEqual(expect.stringMatching(/^… \d+ more ranks$/))
    expect(lines).toContainEqual(expect.stringMatching(/^m0 /))
  })
  test('shows what hardly changes only where there is room', () => {
    expect(linesOf(statusOf(1, 2), 40)).toContain('directory  /r/R')
    expect(linesOf(statusOf(1, 50), 24)).not.toContain('directory  /r/R')
  })
  test('says that no metric matches', () => {
    expect(linesOf(statusOf(1, 0), 24, 80, 'x*')).toContain('no metric matches x*')
  })
})

test.each(['損失', 'x\u0301', '👩‍🔬'])('a name of %s is cut by its width on the terminal', (letters) => {
  const lines = linesOf(statusOf(1, 1, { name: letters.repeat(100) }), 20, 60)
  expect(lines.filter((line) => line.includes(letters))).not.toEqual([])
  expect(lines.filter((line) => widthOf(line) > 60)).toEqual([])
})

test('the warning about replaced values has a command that can be pasted', () => {
  const replacements = [{ role: 'eval', launch: 2, metric: 'loss', metricCount: 3 }]
  const text = linesOf(statusOf(1, 1, { replacements, dir: '/my runs/R' }), 60, 400).join('\n')
  expect(text).toMatch(/^replaced +eval launch 2 replaced the values of 'loss' and 2 other metrics from/m)
  expect(text).toContain("rankzero export --points '/my runs/R'")
})
