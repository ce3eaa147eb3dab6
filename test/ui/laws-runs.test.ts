/** Laws of what the dashboard concludes about generated runs: groups, sweeps, ranks and merged layouts. */
import { describe, expect, it } from 'vitest'
import { parseFilter } from '../../lib/reader/core-filter.ts'
import { brushAt, brushedRuns, rangeOf } from '../../lib/ui/model/core-brush.ts'
import { BY_ALL_BUT_SEED, groupRuns } from '../../lib/ui/model/core-groups.ts'
import { mergedValues } from '../../lib/ui/model/core-merge.ts'
import { withoutPaths } from '../../lib/ui/model/core-report-paths.ts'
import { NO_REPORT, withGroupStyles } from '../../lib/ui/model/core-report.ts'
import { habitOf, outlierFirst } from '../../lib/ui/model/core-step.ts'
import { sweepOf } from '../../lib/ui/model/core-sweep.ts'
import type { RunLine } from '../../lib/ui/types.ts'
import { currentTier } from '../setup/tiers.js'
import { Random } from '../sim/random.ts'

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

const runOf = (id: number, params: object, value = 0): RunLine =>
  ({
    id: String(id),
    group: null,
    params,
    summary: {},
    metrics: [{ metric: 'loss', step: 9, value }],
  }) as RunLine

it('groups exactly the runs that differ only in the seed, and in their names and directories', () => {
  for (const seed of range(300)) {
    const random = new Random(seed, 1)
    const hasOwnSeeds = random.chance(0.5)
    const all = range(random.between(2, 12)).map((at) => {
      const [lr, model_name] = [random.pick([0.1, 0.01]), random.pick(['org/gpt-1', 'org/gpt-2'])]
      const own = hasOwnSeeds ? at : at % 3
      const real = { lr, model_name, data_dir: random.pick(['/data/a', '/data/b']) }
      const labels = { output_dir: `out/${at}`, exp_name: random.hex(4), target: `${lr}/${at}/seed${own}` }
      return { ...runOf(at, { ...real, ...labels, seed: own }), real: JSON.stringify(real), own }
    })
    const listed = all.filter(() => random.chance(0.7))
    if (new Set(listed.map(({ own }) => own)).size < 2) continue
    const expected = [...Map.groupBy(listed, ({ real }) => real).values()]
    const groups = groupRuns(listed, BY_ALL_BUT_SEED).map(({ runs }) => runs)
    expect(new Set(groups), `seed ${seed}`).toEqual(new Set(expected))
  }
})

it('keeps the color of a group under a filter', () => {
  const runs = range(6).map((at) => runOf(at, { lr: at % 3, seed: at }))
  const all = groupRuns(runs, 'param:lr')
  const some = withGroupStyles(groupRuns(runs.slice(4), 'param:lr'), NO_REPORT, 'param:lr', all)
  expect(some.map(({ style }) => style)).toEqual([1, 2])
})

describe('a sweep of five hyperparameters', () => {
  const SWEEPS = currentTier() === 'quick' ? 40 : 200

  function sweep(seed: number, trials: number, effectOf: (random: Random) => (x: number) => number) {
    const random = new Random(seed, trials)
    const effect = effectOf(random)
    const runs = range(trials).map((at) => {
      const x = random.next()
      const idle = {
        dropout: random.next(),
        wd: random.next(),
        opt: random.pick(['adam', 'sgd']),
        bs: random.pick([8, 16, 32]),
      }
      return runOf(at, { ...idle, lr: 10 ** (-4 * x) }, effect(x))
    })
    return sweepOf(runs, 'metric:loss', null)
  }

  const EFFECTS: Record<string, (random: Random) => (x: number) => number> = {
    monotonic: (random) => random.pick([Math.exp, (x: number) => -x]),
    'U-shaped': (random) => {
      const [best, steepness] = [0.2 + 0.6 * random.next(), random.pick([1, 30])]
      return (x) => (x - best) ** 2 * (x > best ? steepness : 1)
    },
  }

  it.each(Object.keys(EFFECTS).flatMap((shape) => [[shape, 10, 0.95] as const, [shape, 14, 0.99] as const]))(
    'lists a %s one first, with %i trials',
    (shape, trials, share) => {
      const firsts = range(SWEEPS).filter(
        (seed) => sweep(seed, trials, EFFECTS[shape]!).params[0]!.name === 'lr',
      )
      expect(firsts.length / SWEEPS).toBeGreaterThanOrEqual(share)
    },
  )

  it.each([6, 10, 14, 45])(
    'finds an effect in at most 1 of 20 sweeps of pure noise, with %i trials',
    (trials) => {
      const sweeps = range(400).map((seed) => sweep(seed, trials, (random) => () => random.next()).params)
      expect(sweeps.filter((params) => params.some((one) => one.isSignificant)).length).toBeLessThanOrEqual(
        sweeps.length / 20,
      )
      expect(sweeps.flat().filter((one) => !one.isSignificant && one.bestValues.length > 0)).toEqual([])
    },
  )

  it('keeps the selected trials when another one moves the axes', () => {
    for (const seed of range(SWEEPS / 2)) {
      const random = new Random(seed, 2)
      const before = sweep(seed, 8, EFFECTS['monotonic']!)
      const axis = random.pick([before.target, ...before.params])
      const [low, high] = [random.pick([0, random.next() / 2]), random.pick([1, 0.5 + random.next() / 2])]
      const brush = brushAt(axis, [low, high])
      const selected = (some: typeof before): string[] => {
        const marks = brushedRuns([some.target, ...some.params], new Map([[axis.column, brush]]))
        return some.runs.filter((_, at) => marks[at]).map(({ id }) => id)
      }
      const within = axis.scale.positions.flatMap((at, run) =>
        at >= low && at <= high ? before.runs[run]!.id : [],
      )
      expect(selected(before), `seed ${seed}`).toEqual(within)
      expect(rangeOf(axis.scale, brush) !== undefined || within.length === 0).toBe(true)
      const added = runOf(99, { lr: 1e-9, dropout: 5, wd: -1, opt: 'aaa', bs: 1024 }, 1e3)
      expect(selected(sweepOf([...before.runs, added], 'metric:loss', null)), `seed ${seed}`).toEqual(within)
    }
  })
})

it('selects a rank that departs from its own earlier values, and none if all or none do', () => {
  let needless = 0
  for (const seed of range(300)) {
    const random = new Random(seed, 3)
    const ranks = random.pick([2, 3, 4, 8, 256])
    const departing = range(ranks).filter(() => random.chance(random.pick([0, 0.6])))
    const culprits = seed % 3 === 0 ? random.pick([[], range(ranks)]) : departing
    const jump = random.pick([-3, 3])
    const values = range(ranks).map((rank) => {
      // Ranks differ for good, as with shards of different difficulty.
      const level = 10 + random.pick([0, 0, 8])
      const noisy = (): number => level + (random.next() + random.next()) / 10
      const value = noisy() + (culprits.includes(rank) ? jump : 0)
      return { rank, host: '', time: 0, value, ...habitOf(range(32).map(noisy)) }
    })
    const selected = outlierFirst(values, 10, 0.04).differing?.rank
    if (culprits.length % ranks > 0) expect(culprits, `seed ${seed}`).toContain(selected)
    else needless += Number(selected !== undefined)
  }
  expect(needless).toBeLessThan(5)
})

it('keeps every text and pin that either of two tabs has added', () => {
  for (const seed of range(200)) {
    const random = new Random(seed, 4)
    const base = {
      sections: ['a/', 'b/'].slice(random.below(3)).map((id) => ({ id, text: '', names: ['x'] })),
      pinned: ['p'],
    }
    const edited = (tab: string) => {
      const id = random.pick(['a/', 'b/', 'c/'])
      const own = base.sections.find((one) => one.id === id) ?? { id, text: '', names: [] }
      const change = random.pick([{ text: tab }, { names: [...own.names, tab] }])
      const sections = [{ ...own, ...change }, ...base.sections.filter((one) => one !== own)]
      return {
        sections: random.chance(0.5) ? sections : sections.toReversed(),
        pinned: [...random.pick([[], ['p']]), tab],
      }
    }
    const [first, second] = [edited('FIRST'), edited('SECOND')]
    const change = { values: second, bases: base }
    const merged = mergedValues(first, change)
    for (const key of ['sections', 'pinned'])
      expect(JSON.stringify(merged[key]), `seed ${seed}`).toMatch(/^(?=.*FIRST)(?=.*SECOND)/)
    expect(JSON.stringify(merged['pinned']).includes('"p"')).toBe(
      [first, second].every(({ pinned }) => pinned.includes('p')),
    )
    // A tab sends its change again if a reload has cut off the answer.
    expect(JSON.stringify(mergedValues(merged, change)).match(/FIRST|SECOND/g)).toHaveLength(4)
  }
})

it.each([
  ['/data/runs/x', './x'],
  ['see file:///data/runs.', 'see file://..'],
  ['/mnt/data/runs/x', '/mnt/data/runs/x'],
  ['/data/runs-2', '/data/runs-2'],
])('a report shows %s in a message as %s, and as it is in a value', (text, shown) => {
  const facts = { reason: text, params: { data: text } }
  expect(withoutPaths(facts, ['/data/runs'])).toEqual({ ...facts, reason: shown })
})

it('compares a name that is a hyperparameter in one project and a metric in another', () => {
  const runs = [
    { ...runOf(0, { loss: 5 }), project: 'a' },
    { ...runOf(1, {}, 0.5), project: 'a' },
    { ...runOf(2, {}, 0.5), project: 'b' },
  ]
  expect(runs.map(parseFilter('loss<1', runs).matches)).toEqual([false, false, true])
})
