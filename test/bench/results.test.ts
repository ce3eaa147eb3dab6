/** What the repository shows of its measurements is what was measured, and drawn so that nobody is misled. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { median } from '../../bench/figures.js'
import { figureRows, readmeWords, resultsByTrial } from '../../bench/report.js'
import { TRIALS } from '../../bench/trials.js'

interface Row { trial: string; peer: string; measure: string; samples: number[] }
interface Result { trials: { name: string }[]; rows: Row[]; [key: string]: unknown }

const ROOT = join(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const resultOf = (trial: string): Result => JSON.parse(read(`bench/results/${trial}.json`))

/** Widths in the file are rounded to tenths of a pixel. */
const DRAWN_TO = 0.1

/** Each bar of a figure, with the peer whose name is at its height. */
function barsOf(figure: string): { peer: string; left: number; width: number }[] {
  const names = [...figure.matchAll(/text-anchor="end"[^>]*translate\([\d.]+ ([\d.]+)\)[^>]*>([^<]+)</g)]
  const bars = /<path d="M([\d.]+) ([\d.]+)l(-?[\d.]+) 0l0 ([\d.]+)[^>]*ecmeta_series_index="0"/g
  return [...figure.matchAll(bars)].map(([, x, top, width, height]) => {
    const middle = Number(top) + Number(height) / 2
    const name = names.find(([, y]) => Math.abs(Number(y) - middle) < 1)
    // One that is drawn to the left of where it begins has a negative width.
    const left = Number(x) + Math.min(0, Number(width))
    return { peer: name?.[2] ?? '', left, width: Math.abs(Number(width)) }
  })
}

describe("the README's figure", () => {
  const figure = read('bench/results/cpu.svg')
  const rows: Row[] = figureRows(resultOf('tree'))

  test('has bars that begin at one edge, as long as their values are large', () => {
    const bars = barsOf(figure)
    const values = rows.map(({ peer, samples }) => ({ peer, value: median(samples)! }))
      .toSorted((a, b) => a.value - b.value)
    expect(values.length).toBeGreaterThan(3)
    expect(bars.toSorted((a, b) => a.width - b.width).map(({ peer }) => peer))
      .toEqual(values.map(({ peer }) => peer))
    expect(new Set(bars.map(({ left }) => left)).size).toBe(1)
    const scale = Math.max(...bars.map(({ width }) => width)) / values.at(-1)!.value
    for (const { peer, value } of values) {
      const { width } = bars.find((bar) => bar.peer === peer)!
      expect(Math.abs(width - value * scale), peer).toBeLessThanOrEqual(DRAWN_TO)
    }
  })
  test('and its words are drawn from the kept result', () => {
    const readme = read('README.md')
    expect(readmeWords(readme, resultOf('tree'))).toBe(readme)
    expect(figure).toContain('bench/results/tree.json')
    for (const { peer } of rows) expect(figure).toContain(`>${peer}<`)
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
