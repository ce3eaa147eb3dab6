import { expect, test } from 'vitest'
import { readmeWords } from '../../bench/report.js'
import { cpuOf, RANKS, RATES, STEADY_TRIAL } from '../../bench/steady.js'

const jobOf = (windowSteps: number) => ({
  tree: { barrierCpuS: [7, 19, 30], cpuS: 99 },
  trainers: [
    { windowSteps: 550, windowS: 550 },
    { windowSteps, windowS: 550 },
  ],
})

test('only the window counts, not the startup, the warm-up or the exit', () => {
  expect(cpuOf(jobOf(550), 1)).toBeCloseTo(2)
})

test('a job that falls behind gets no figure', () => {
  expect(() => cpuOf(jobOf(400), 1)).toThrow('only 400 steps')
})

test("the README's caption needs its line and every figure", () => {
  const rows = STEADY_TRIAL.peers.flatMap((peer) =>
    RANKS.flatMap((ranks) =>
      RATES.map((rate) => ({ peer, measure: `${ranks} × ${rate}`, samples: [(ranks * rate) / 2] })),
    ),
  )
  const readme = 'a\n![old](bench/results/cpu.svg)\nb'
  const updated = readmeWords(readme, { rows })
  expect(updated).toMatch(/^a\n!\[.*\]\(bench\/results\/cpu\.svg\)\nb$/)
  expect(updated).toContain('at 0.1, 1, 10 steps/s. 1 rank: rankzero 0.05, 0.5, 5; wandb')
  expect(updated).toContain('8 ranks: rankzero 0.4, 4, 40; wandb')
  expect(() => readmeWords('a\nb', { rows })).toThrow('no line')
  expect(() => readmeWords(readme, { rows: rows.slice(1) })).toThrow("no '1 × 0.1' for rankzero")
})
