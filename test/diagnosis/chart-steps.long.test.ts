/** Automatic metrics and findings have the steps that the script logs, over tables of real PyTorch loops. */
import { delimiter, join } from 'node:path'
import { expect, it } from 'vitest'
import { originOf } from '../../lib/diagnosis/numerics/nonfinite.ts'
import { stepInProgress } from '../../lib/diagnosis/steps.ts'
import type { Launch } from '../../lib/diagnosis/types.ts'
import { stepText } from '../../lib/record/finding-text.ts'
import { CLIENT, VENV_PYTHON } from '../python/kit.ts'
import { probed, type LeftProbe } from './probe-kit.ts'

/** `backward` and `end` are in each micro-batch, before and after the update. Others are once per update. */
type Place = 'top' | 'backward' | 'before' | 'after' | 'end'

interface Loop {
  /** Where the rate is logged, and where a second metric is. */
  log: Place | 'never'
  loss?: Place
  /** What the step counts. With `calls` the script passes none, and with `rows` it passes none to wandb. */
  counts?: 'updates' | 'micro' | 'tokens' | 'epochs' | 'calls' | 'rows'
  /** The loop has two updates, logs each update at the top of the next iteration, or is in a Trainer. */
  layout?: 'alternate' | 'defer' | 'trainer'
  first?: number
  accumulation?: number
  /** It logs in the updates whose index has this remainder. */
  every?: number
  phase?: number
  /** The steps restart after so many updates. */
  epoch?: number
  /** A metric that is logged at step 0, before the loop. */
  initial?: string
  /** Every fourth update has one: before it, after it at the next step, or after it without a step. */
  evaluation?: 'top' | 'next' | 'row'
  resume?: 'step' | 'state'
  optimizer?: false
  updates?: number
  /** In the last micro-batch of update `at`. */
  fault?: 'record' | 'kill' | 'nan'
  at?: number
}

type Logged = [step: number, values: Record<string, number>][]

function play(loops: Loop[]): { loop: Loop; logged: Logged; probe: LeftProbe }[] {
  const env = {
    PYTHONPATH: [CLIENT, join(import.meta.dirname, '..', '..')].join(delimiter),
    RANKZERO_MEETING: undefined,
    RANKZERO_SUPERVISOR: undefined,
    RANKZERO_PROVENANCE: 'no',
  }
  const { stdout, probes } = probed(
    ['-m', 'test.diagnosis.step_loops', JSON.stringify(loops)],
    env,
    VENV_PYTHON,
  )
  const lines = stdout.trim().split('\n')
  return loops.map((loop, at) => {
    const { pid, logged } = JSON.parse(lines[at] ?? '') as { pid: number; logged: Logged }
    return { loop, logged, probe: probes.find(({ identity }) => identity.pid === pid) as LeftProbe }
  })
}

const product = (...axes: Partial<Loop>[][]): Loop[] =>
  axes.reduce((loops, axis) => loops.flatMap((loop) => axis.map((one) => ({ ...loop, ...one })))) as Loop[]

const curveOf = (logged: Logged, name: string): Map<number, number | undefined> =>
  new Map(logged.filter(([, values]) => name in values).map(([step, values]) => [step, values[name]]))

const PLACES: Loop[] = [
  { log: 'top' },
  { log: 'before' },
  { log: 'after' },
  { log: 'after', loss: 'backward' },
  { log: 'before', loss: 'after' },
]
const FIRST = [{}, { first: 1 }, { first: 14 }]
const MICRO = { accumulation: 4, counts: 'micro' } as const

it('has torch/lr equal to the rate that the script logs, at every step', () => {
  const loops = [
    ...product(
      PLACES,
      FIRST,
      [{}, { accumulation: 2 }, MICRO],
      [{}, { resume: 'step' }, { resume: 'state' }],
    ),
    ...product([{ log: 'backward' }, { log: 'end' }], FIRST, [MICRO, { ...MICRO, accumulation: 2 }]),
    ...product(PLACES, [{ counts: 'calls' }, { counts: 'tokens' }, { evaluation: 'top' }]),
    ...product(PLACES, [{ first: 1 }], [{ initial: 'val' }, { initial: 'lr' }]),
    ...product(PLACES, [{ every: 3 }, { every: 3, phase: 2 }, { every: 3, first: 14 }]),
    ...product([{ log: 'before' }, { log: 'after' }], [{ loss: 'end' }], [{ accumulation: 4 }, MICRO]),
    ...product(
      [{ log: 'after' }],
      [{ layout: 'alternate' }, { layout: 'defer' }],
      [...FIRST, { counts: 'calls' }],
    ),
    ...product([{ log: 'after', layout: 'alternate', every: 4, phase: 2 }], FIRST),
    ...product([{ log: 'before' }, { log: 'after' }], [{ counts: 'rows' }], [{}, { evaluation: 'row' }]),
    { log: 'before', evaluation: 'next' },
    { log: 'after', evaluation: 'next' },
    { log: 'after', first: 1, evaluation: 'top' },
    { log: 'after', first: 1, evaluation: 'next' },
  ] satisfies Loop[]
  for (const { loop, logged } of play(loops)) {
    const resumedAt = logged.findIndex(([, values]) => 'resumed' in values)
    const parts = resumedAt < 0 ? [logged] : [logged.slice(0, resumedAt - 3), logged]
    const own = curveOf(logged, 'lr')
    const label = JSON.stringify(loop)
    for (const part of parts) {
      // With a call in each micro-batch, the update is at the last one.
      const ofUpdates = new Map([...own].map(([step, rate]) => [rate, step]))
      const automatic = [...curveOf(part, 'torch/lr')].filter(([, rate]) => ofUpdates.has(rate))
      expect.soft(automatic, label).toEqual(automatic.map(([, rate]) => [ofUpdates.get(rate), rate]))
    }
    expect.soft(curveOf(logged, 'torch/lr').size, label).toBe(12)
  }
}, 300_000)

function launchOf({ counters, records }: LeftProbe): Launch {
  const known = Object.fromEntries(Object.entries(counters).filter(([, value]) => !Number.isNaN(value)))
  const latest = new Map(records.map((record) => [record.type, { record, at: 0 }]))
  const processes = [{ rank: 0, counters: known, latest }]
  return { id: 'a', role: 'default', worldSize: 1, processes } as unknown as Launch
}

/** A loop, the step of a stop in update 22, and that of a NaN there. */
const FINDINGS: [Partial<Loop>, stop: string, nan?: string][] = [
  [{}, 'step 22'],
  [{ first: 1 }, 'step 23'],
  [{ first: 14 }, 'step 36'],
  [{ counts: 'calls' }, 'step 22'],
  [{ every: 5, first: 14 }, 'step 36'],
  [{ epoch: 15 }, 'step 7'],
  [{ epoch: 21 }, 'step 1'],
  [{ epoch: 23 }, 'step 22'],
  [{ accumulation: 4, first: 14 }, 'step 36'],
  [{ ...MICRO, loss: 'backward' }, 'step 90', 'step 91'],
  [{ ...MICRO, loss: 'end' }, 'step 90', 'step 91'],
  [{ layout: 'trainer', counts: 'rows', every: 2, phase: 1, evaluation: 'row' }, 'trainer step 23'],
  [{ counts: 'epochs' }, 'optimizer step 22'],
  [{ log: 'never' }, 'optimizer step 22'],
]

it('names the step of the charts in a crash, a hang and a NaN, or says what it counts', () => {
  const faults: Partial<Loop>[] = [{ fault: 'record' }, { fault: 'kill' }, { fault: 'nan' }]
  const cases = FINDINGS.flatMap(([loop, stop, nan = stop]) =>
    product([{ log: 'before' }, { log: 'after' }], [{ ...loop, at: 22, updates: 130 }], faults).map(
      (one): [Loop, string] => [one, one.fault === 'nan' ? nan : stop],
    ),
  )
  cases.push(
    [{ log: 'after', optimizer: false, fault: 'record', at: 22, updates: 30 }, 'step 21'],
    [{ log: 'after', counts: 'tokens', fault: 'nan', at: 22, updates: 130 }, 'step 11748'],
    [{ log: 'before', first: 14, fault: 'nan', at: 1, updates: 130 }, 'step 15'],
  )
  for (const [at, { loop, logged, probe }] of play(cases.map(([one]) => one)).entries()) {
    const launch = launchOf(probe)
    const lastStep = loop.fault === 'kill' ? (logged.at(-1)?.[0] ?? null) : null
    const found =
      loop.fault === 'nan'
        ? [originOf(launch, 0, true), originOf(launch, 0, true, 'diverged')]
        : [stepInProgress(launch, probe.counters['steps'] ?? 0, lastStep)]
    for (const one of found) expect.soft(one && stepText(one), JSON.stringify(loop)).toBe(cases[at]?.[1])
  }
}, 300_000)
