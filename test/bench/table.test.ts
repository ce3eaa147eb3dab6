/** The table of results shows what was measured, with no false precision and no hidden miss. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rounded } from '../../bench/figures.js'
import { resultsTable, withResults } from '../../bench/table.js'

const resultOf = (samples: Record<string, (number | null)[]>, budget?: string, commit = 'abc'): object => ({
  commit,
  wheel: true,
  broken: ['t of comet: the job was killed'],
  machine: { node: '24', cores: 2, cpu: 'EPYC' },
  trials: [{ name: 't', budgets: { time: { rankzero: budget } } }],
  rows: Object.entries(samples).map(([peer, all]) => ({
    trial: 't',
    peer,
    measure: 'time',
    unit: 's',
    samples: all,
  })),
})
const tableOf = (cells: string, result: object): string =>
  resultsTable(`t | Time | ${cells}`, new Map([['t', result]]))

test.each([
  [[1.87, 1.89, 1.93], 1.9],
  [[280, 541, 640], 500],
  [[0.735], 0.7],
  [[1530], 1500],
  [[0, 0], 0],
])('%j is shown as %d', (samples, shown) => {
  expect(rounded(samples)).toBe(shown)
})

test.each([
  [3.14, '≤ 4', '3.1 s (budget 4)'],
  [4.04, '≤ 4', '**4.04 s (budget 4, missed)**'],
  [4.6, '≤ 4.7', '4.6 s (budget 4.7)'],
  [1.2e6, '≥ 2 M', '**1.2 M s (budget 2 M, missed)**'],
  [2, '≤ 0.1 × wandb', '**2 s (budget 0.1 × wandb, missed)**'],
  [1, '0', '**1 s (budget 0, missed)**'],
])('%d with the budget %s', (value, budget, cell) => {
  expect(tableOf('{time}', resultOf({ rankzero: [value], wandb: [10] }, budget))).toContain(`| ${cell} |`)
})

test('peers are sorted, and only one whose job failed is shown as not finished', () => {
  const result = resultOf({ rankzero: [1], comet: [null], aim: [null], wandb: [30], jsonl: [2] })
  expect(tableOf('{time} | {time@*}', result)).toContain(
    '| jsonl 2; wandb 30; comet did not finish; aim not measured |',
  )
})

test('a missed budget cannot be omitted', () => {
  expect(() => tableOf('fast', resultOf({ rankzero: [5] }, '≤ 4'))).toThrow('t {time@rankzero}')
})

test('a trial of another commit is named', () => {
  const results = ['old', 'new', 'new'].map(
    (commit, i) => [`t${i}`, resultOf({}, undefined, commit)] as const,
  )
  expect(resultsTable('', new Map(results))).toMatch(/^Measured .* commit new.*\n`t0`: .* commit old/m)
})

test('the README has the published results', () => {
  const readme = readFileSync(join(import.meta.dirname, '../../bench/README.md'), 'utf8')
  expect(readme, 'run node bench/table.js').toBe(withResults(readme))
})
