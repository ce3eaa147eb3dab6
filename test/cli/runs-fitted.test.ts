/** The names and metrics of `rankzero runs` on a terminal. */
import { expect, it } from 'vitest'
import { fittedTable } from '../../lib/cli/runs-fitted.ts'
import type { RunSummary } from '../../lib/reader/run-summary.ts'

const BASE = 'conformer-m-baseline-specaug-v2'

function tableOf(names: string[], width: number): string[][] {
  const metrics = ['torch/loss', 'wer'].map((metric) => ({ metric, value: 1 }))
  const common = { state: 'ended', project: 'asr', params: {}, summary: {}, durationMs: null, ranks: 1 }
  const runs = names.map((name, at) => ({ ...common, run: `r${at}`, name, metrics }))
  const lines = fittedTable(runs as unknown as RunSummary[], [], width).split('\n')
  return lines.slice(0, names.length + 1).map((line) => line.split(/ {2,}/))
}

it.each([
  ['beside equal names', ['a', 'a'], 120, `${BASE}-ema`],
  ['beside a name that does not fit', [`${BASE}-${'x'.repeat(99)}`], 120, `${BASE}-ema`],
  ['unless there is no room', ['a', 'a'], 50, '…ema'],
])('a name is whole %s', (_, others, width, label) => {
  expect(tableOf([`${BASE}-ema`, BASE, ...others], width)[1]?.[2]).toBe(label)
})

it("the script's metrics come before torch/*", () => {
  expect(tableOf(['a'], 120)[0]?.slice(3, 5)).toEqual(['wer (last)', 'torch/loss (last)'])
})
