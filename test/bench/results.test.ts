/** What the repository shows of its measurements is what was measured, and drawn so that nobody is misled. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { readmeWords, resultsByTrial } from '../../bench/report.js'
import { curvesOf, RANKS } from '../../bench/steady.js'
import { TRIALS } from '../../bench/trials.js'

interface Row { trial: string; peer: string; measure: string; samples: number[] }
interface Result { trials: { name: string }[]; rows: Row[]; [key: string]: unknown }

const ROOT = join(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const resultOf = (trial: string): Result => JSON.parse(read(`bench/results/${trial}.json`))

describe("the README's figure", () => {
  const figure = read('bench/results/cpu.svg')
  const published = (): { rows: Row[] } => resultOf('steady')

  test('has every published point, on one logarithmic scale for both panels', () => {
    const markers =
      /matrix\([^)]*,([\d.]+)\)"[^>]*series_index="(\d+)" ecmeta_data_index="(\d+)"[^>]*"chart"/g
    const curves = RANKS.flatMap((ranks) => curvesOf(published(), ranks))
    const drawn = [...figure.matchAll(markers)].map(([, y, curve, point]) => (
      { y: Number(y), power: Math.log10(curves[Number(curve)]!.points[Number(point)]!.cpu) }
    )).toSorted((a, b) => a.power - b.power)
    expect(drawn).toHaveLength(18)
    const [low, high] = [drawn[0]!, drawn.at(-1)!]
    const scale = (low.y - high.y) / (high.power - low.power)
    expect(scale).toBeGreaterThan(0)
    for (const { y, power } of drawn) expect(y).toBeCloseTo(low.y - scale * (power - low.power), 1)
  })
  test('and its words are drawn from the kept result', () => {
    const readme = read('README.md')
    expect(readmeWords(readme, published())).toBe(readme)
    expect(figure).toContain('bench/results/steady.json')
    for (const { peer } of published().rows) expect(figure).toContain(`>${peer}<`)
  })
})

describe('kept results', () => {
  test('are one of each trial, under its name, and no generated pages', () => {
    const listed = execFileSync('git', ['ls-files', 'bench/results'], { cwd: ROOT, encoding: 'utf8' })
    const others = ['cpu.svg']
    const names = listed.trim().split('\n').map((path) => path.replace('bench/results/', ''))
      .filter((name) => !others.includes(name))
    expect(names).toContain('tree.json')
    const known = (TRIALS as { name: string }[]).map((trial) => `${trial.name}.json`)
    expect(names.filter((name) => !known.includes(name))).toEqual([])
    for (const name of names) {
      const trial = name.replace('.json', '')
      const { trials, rows } = resultOf(trial)
      const said = [...trials.map((each) => each.name), ...rows.map((row) => row.trial)]
      expect([...new Set(said)]).toEqual([trial])
    }
  })
  test('are cut out of the result of a run, with what failed in them', () => {
    const row = (trial: string, peer: string): object => ({ trial, peer, measure: 'm', samples: [1] })
    const run = {
      date: 'today', trials: [{ name: 'log-1' }, { name: 'log-10' }, { name: 'absent' }],
      rows: [row('log-1', 'a'), row('log-10', 'b')], versions: { a: '1', b: '2' },
      failures: ['log-10 of b: no, trainers were not through: File "/home/train.py"'],
      broken: [], leftOut: ['absent of c'],
    }
    expect([...resultsByTrial(run)]).toEqual([
      ['log-1', {
        date: 'today', trials: [{ name: 'log-1' }], rows: [row('log-1', 'a')], versions: { a: '1' },
        failures: [], broken: [], leftOut: [],
      }],
      ['log-10', {
        date: 'today', trials: [{ name: 'log-10' }], rows: [row('log-10', 'b')], versions: { b: '2' },
        failures: ['log-10 of b: no'], broken: [], leftOut: [],
      }],
    ])
  })
})
