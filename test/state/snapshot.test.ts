import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { decodeState, encodeState } from '../../lib/state/snapshot/snapshot.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import type { Desk } from './desk.ts'
import { Driver, everySeed, randomOf } from './driver.ts'
import { deliver, launchOf, newDesk, recompute } from './resume-desk.ts'
import { checkSnapshots, OPTIONS } from './snapshot-law.ts'
import { rounds } from '../setup/tier.ts'

function replayed({ ledger }: Desk): State {
  const state = new State(OPTIONS, () => {})
  for (const entry of ledger.entries()) state.apply(entry)
  return state
}

/** Uses every kind of payload, then restarts from a checkpoint. */
function eventfulRun(): Desk {
  const desk = newDesk().note('term', { term: 1, host: 'n0' }).note('session', { state: 'live' })
  const first = launchOf(2, 1000)
  for (const one of first) {
    one
      .say(Kind.open, { config: { lr: 0.1, seed: one.origin.rank } })
      .say(Kind.define, { metric: 'val*', reduce: 'max', best: 'min' })
      .say(Kind.define, { metric: 'tokens', merge: 'sum' })
      .say(Kind.facts, { name: 'a run', tags: ['t'], summary: { done: false } })
      .say(Kind.asset, { name: 'plot.png', type: 'image', step: 7, size: 1, sha256: 'a'.repeat(64) })
      .say(Kind.event, { what: 'started' })
      .train(0, 9, (step) => ({ loss: step === 3 ? NaN : -0, val: 10 - step, tokens: 1 }))
      .train(9, 9, () => ({ tokens: 2 }))
      .say(Kind.artifact, { name: 'net', type: 'model', step: 5, call: 0, path: '/net', aliases: ['v1'] })
  }
  deliver(desk, first)
  for (const { instance: of, seq } of first) {
    desk.note('part', { of, seq, host: 'n0', files: 1, bytes: 1, list: { sha256: 'b'.repeat(64), size: 1 } })
  }
  desk.note('version', { ...desk.state.artifacts.due(false)[0]!, version: 0, files: 1, bytes: 1 })
  desk.note('session', { state: 'ended' })
  const second = launchOf(3, 5000)
  for (const one of second) one.resume(5).train(5, 12, () => ({ loss: Infinity, val: 0.5, tokens: 3 }))
  return recompute(deliver(desk, second).drain())
}

describe('a snapshot plus its tail equals a replay', () => {
  test('with late points, rewinds, roles, restarts and NaN', async () => {
    const law = fc.property(runsWithCuts, ({ entries, cuts }) => void checkSnapshots(entries, cuts))
    await fc.assert(law, { numRuns: Number(process.env['RANKZERO_TEST_ROUNDS'] ?? rounds(12)) })
  })

  test.each([false, true])('with crashes, rivals and little memory (legacy: %s)', (legacy) => {
    everySeed(1, (seed) => {
      const trouble = { drop: 0.1, delay: 500, crash: 0.02, rival: 0.02, silence: 0.01, bytesMax: 4000 }
      const { list } = new Driver({ seed, legacy, ticks: 40, ...trouble }, newDesk()).run().desk.ledger
      const random = randomOf(seed)
      checkSnapshots(
        list,
        [1, 2, 3].map(() => Math.ceil(random() * list.length)),
      )
    })
  })

  test('at every entry of a run with artifacts, declarations and metadata', () => {
    const { list } = eventfulRun().ledger
    const state = checkSnapshots(
      list,
      list.map(({ pos }) => pos),
    )
    expect(state.artifacts.view()).toMatchObject({ count: 1 })
    expect(state.metrics(9)).toMatchObject([{ value: 'Infinity' }, { best: { value: 0.5 } }, { step: 12 }])
  })
})

test('extra data keeps its references into the state', () => {
  const state = replayed(eventfulRun())
  const bytes = encodeState(state, new Map([[state.roster.list[1], 'second']]))
  const decoded = decodeState<Map<unknown, string>>(bytes, OPTIONS)
  expect(decoded.extra.get(decoded.state.roster.list[1])).toBe('second')
})

test('a state without values or without a row stream is refused', () => {
  expect(() => encodeState(new State(OPTIONS))).toThrow(/row stream/)
  expect(() => encodeState(new State({ ...OPTIONS, values: false }, () => {}))).toThrow(/values/)
})

test('a snapshot does not grow with the closed rows', () => {
  const [short, long] = [100, 5000].map((steps) => {
    const [desk, launch] = [newDesk(), launchOf(2, 1000)]
    for (const one of launch) desk.join(one)
    for (let step = 1; step < steps; step += 50) {
      for (const one of launch) desk.take(one.train(step, step + 49, () => ({ loss: 1 / step })))
      desk.decide()
    }
    return encodeState(replayed(desk)).body.length
  })
  expect(long).toBeLessThan(1.1 * short!)
})

test('lib/state has no #private fields, which a snapshot would lose', () => {
  const folder = join(import.meta.dirname, '../../lib/state')
  const hasOne = (name: string): boolean => /\.#\w/.test(readFileSync(join(folder, name), 'utf8'))
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  expect(names.filter((name) => name.endsWith('.ts') && hasOne(name))).toEqual([])
})
