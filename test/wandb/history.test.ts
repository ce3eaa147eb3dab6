/** The lines that live delivery makes of a run file's records. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { seriesOf, STEP_AXIS } from '../../lib/backend/wandb/core-step.ts'
import { WANDB_AXIS_VALUES_MAX, WANDB_HELD_VALUES_MAX } from '../../lib/backend/wandb/limits.ts'
import { History, type Line } from '../../lib/backend/wandb/live/core-history.ts'
import type { Item } from '../../lib/backend/wandb/live/core-read.ts'
import { emptyHistory, type SavedHistory } from '../../lib/backend/wandb/live/core-saved-history.ts'
import { chartOf, curvesOf } from './curves.ts'

type Values = Record<string, number | null>

const record = (step: number, values: Values, seconds = 1): Item[] => [
  { name: '_step', json: `${step}` },
  { name: '_timestamp', json: `${seconds}` },
  { name: '_runtime', json: '0' },
  ...Object.entries(values).map(([name, value]) => ({ name, json: `${value}`, row: { points: 1 } })),
]
const parsed = (lines: Line[]): Values[] => lines.map(({ text }) => JSON.parse(text))
const ALL = { step: Infinity, ahead: [] }

/** Sends the steps in this order, each in a round of its own. */
const sent = (history: History, steps: [step: number, values: Values][]): Values[] =>
  parsed(steps.flatMap(([step, values]) => [...history.take(record(step, values)), ...history.release(ALL)]))

it('ends with the newest value of each metric and step, also across restarts', async () => {
  const event = fc.record({
    step: fc.nat(12),
    name: fc.constantFrom('a', 'b', 'torch/lr', 'release', 'release ahead'),
    value: fc.nat(2),
  })
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 40, size: 'max' }), fc.boolean(), (events, isWandbScript) => {
      const run = (isRestarted: boolean): { history: History; lines: Line[] } => {
        let history = new History(emptyHistory())
        const lines: Line[] = []
        for (const { step, name, value } of [...events, { step: Infinity, name: 'release', value: 0 }]) {
          if (isRestarted) history = new History(JSON.parse(JSON.stringify(history.save())) as SavedHistory)
          const ahead = name === 'release' ? [] : ['torch/lr']
          if (name.startsWith('release')) lines.push(...history.release({ step, ahead, isWandbScript }))
          else lines.push(...history.take(record(step, { [name]: value })))
        }
        return { history, lines }
      }
      const { history, lines } = run(false)
      expect(run(true).lines).toEqual(lines)
      const logged = events.filter(({ name }) => !name.startsWith('release'))
      const points = lines.reduce((sum, line) => sum + line.points, history.save().carried)
      expect([points + history.downsampled.points, history.isEmpty]).toEqual([logged.length, true])

      const shown = { history: parsed(lines), axes: Object.fromEntries(history.axes) }
      const steps = shown.history.map((line) => line['_step']!)
      expect(steps).toEqual([...new Set(steps)].sort((a, b) => a - b))
      const isInOrder = shown.history.every((line) => line['_step'] === line[STEP_AXIS])
      expect(Object.values(shown.axes).includes(STEP_AXIS)).toBe(!isInOrder)
      const isWhole = !isWandbScript && history.downsampled.points === 0
      for (const name of isWhole ? ['a', 'b', 'torch/lr'] : ['a', 'b']) {
        const rows = logged.filter((one) => one.name === name).map(({ step, value }) => [step, value])
        expect(chartOf(shown, name)).toEqual(Object.fromEntries(rows))
      }
      if (isWandbScript) expect(shown.history.filter((line) => !('a' in line || 'b' in line))).toEqual([])
    }),
    { numRuns: 100 },
  )
})

it('stays in order if the newest step comes again unchanged', () => {
  const history = new History(emptyHistory())
  const lines = sent(history, [
    [3, { a: 1 }],
    [3, { a: 1, 'a/min': null }],
    [4, { a: 2 }],
  ])
  expect([lines.map((line) => line['_step']), history.axes.size]).toEqual([[3, 4], 0])
})

it('withdraws a statistic that a correction lacks', () => {
  const lines = sent(new History(emptyHistory()), [
    [3, { a: 1, 'a/coverage': 0.5 }],
    [3, { a: 1, 'a/coverage': null, 'a/min': null }],
  ])
  expect(curvesOf(lines)).toEqual({ a: { 3: 1 }, 'a/coverage': {} })
})

it('gives a late value the x that its declared axis had at its step, or none', () => {
  const history = new History(emptyHistory())
  history.define('val', 'tokens')
  const top = WANDB_AXIS_VALUES_MAX + 10
  sent(
    history,
    Array.from({ length: top }, (_, at) => [2 * at, { tokens: 100 * at }]),
  )
  const late = sent(history, [
    [41, { val: 1 }],
    [1, { val: 2 }],
  ])
  expect([late.map((line) => line['tokens']), history.axes.get('val')]).toEqual([[2000, undefined], 'tokens'])
})

it('keeps metrics apart from the names that W&B and the axes use', () => {
  const reserved = ['_step', '_runtime', '_timestamp', '_wandb', STEP_AXIS, 'torch/lr/step', 'logged/_step']
  const others = ['a/step', 'torch/own/step', 'logged/a', '_steps']
  expect([...reserved, ...others].map(seriesOf)).toEqual([
    ...reserved.map((one) => `logged/${one}`),
    ...others,
  ])
  const values = Object.fromEntries(reserved.map((name, at) => [name, 100 + at]))
  expect(sent(new History(emptyHistory()), [[5, values]])).toEqual([
    {
      _step: 5,
      _timestamp: 1,
      _runtime: 0,
      [STEP_AXIS]: 5,
      ...Object.fromEntries(reserved.map((name) => [`logged/${name}`, values[name]])),
    },
  ])
})

it('sends the oldest steps when too many values wait, but no part of a step', () => {
  const history = new History(emptyHistory())
  const wide = record(0, {})
  for (let at = 0; at <= WANDB_HELD_VALUES_MAX; at++)
    wide.push({ name: `${at}`, json: '0', row: { points: 1 } })
  expect([history.take(wide), history.take(record(0, { last: 0 }))]).toEqual([[], []])
  expect(history.take(record(1, { a: 1 })).map(({ points }) => points)).toEqual([WANDB_HELD_VALUES_MAX + 2])
  expect(parsed(history.release(ALL))).toMatchObject([{ _step: 1, a: 1 }])
})

it.each<[string, [step: number, seconds: number][], boolean]>([
  ['abandoned steps', [[9, 1]], true],
  ['nothing after its step', [[4, 1]], false],
  ['a step that was logged after it', [[9, 3]], false],
  [
    'lines that are out of order',
    [
      [9, 1],
      [2, 1],
    ],
    false,
  ],
])('asks for a rewind only if it deletes nothing that survives: %s', (_, steps, isNeeded) => {
  const history = new History(emptyHistory())
  for (const [step, seconds] of steps) {
    history.take(record(step, { a: step }, seconds))
    history.release(ALL)
  }
  expect(history.needsRewind({ step: 4, time: 2000 })).toBe(isNeeded)
})
