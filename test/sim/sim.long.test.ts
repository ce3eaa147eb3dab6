import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { sized } from '../setup/tier.ts'
import { CALL_FEATURES } from './call-law.ts'
import { bundled, simulate } from './kit.ts'
import { ALL_KNOBS, WORKLOAD_KNOBS } from './knobs.ts'
import { REGRESSIONS } from './regressions.ts'
import { FEATURES } from './workload.ts'

/** RANKZERO_TEST_SEED repeats one failure. */
const repeated = process.env['RANKZERO_TEST_SEED']
/** The same ground each time: what fresh ground finds is for `npm run sim`, not for whoever comes by. */
const FIRST = Number(process.env['RANKZERO_SIM_FIRST'] ?? 100_000)
const SEEDS = Number(process.env['RANKZERO_SIM_SEEDS'] ?? sized({ long: 40, full: 400 }))

let file = ''
beforeAll(async () => {
  file = await bundled()
  return () => rmSync(dirname(file), { recursive: true, force: true })
})

describe('the whole road, simulated', () => {
  test('is the same for the same seed', () => {
    const flags = ['--seed', '7', '--seeds', '3', '--transcript']
    const transcript = (): string =>
      execFileSync(process.execPath, [file, ...flags], { encoding: 'utf8' })
        .replace(/[\d.]+ s, [\d.]+ ms a seed/, '')
    const once = transcript()
    expect(once.split('\n').length).toBeGreaterThan(100)
    expect(transcript()).toBe(once)
  }, 120_000)

  test('stays mended where it was broken', () => {
    for (const { seed, knobs, was } of REGRESSIONS) {
      const said = simulate(file, '--seed', String(seed), '--knobs', knobs.join(','))
      expect(said.violation, `${was}: ${said.again}`).toBeNull()
    }
  }, 300_000)

  test('generates roles, pools, larger and smaller launches and rewinds that change rows', () => {
    const knobs = [...WORKLOAD_KNOBS, 'kill-aggregator', 'delay', 'backend'].join(',')
    const said = simulate(file, '--seeds', '40', '--knobs', knobs)
    expect(said.violation, said.again).toBeNull()
    expect(new Set(said.features)).toEqual(new Set(FEATURES))
  })

  test('copies forks of forks whole, or says what they lack, when aggregators are killed', () => {
    const knobs = 'fork,rewind,resize,kill-aggregator,delay,kill-agent,backend'
    // Seeds 22 and 48 fork a half-copied fork. In 50, a clock offset changes before the fork loads its state.
    const said = simulate(file, '--seed', '1', '--seeds', '50', '--knobs', knobs)
    expect(said.violation, said.again).toBeNull()
    expect(said.features).toContain('forks')
    // Its parent has not merged the values of its last launch yet.
    expect(simulate(file, '--seed', '336', '--knobs', knobs).violation).toBeNull()
  })

  test('merges one batch in each row of calls without a step, when agents and aggregators are killed', () => {
    const said = simulate(file, '--seeds', '60', '--knobs', 'no-steps,kill-aggregator,kill-agent,delay')
    expect(said.violation, said.again).toBeNull()
    expect(new Set(said.features)).toEqual(new Set(CALL_FEATURES))
  })

  test.each(['no-steps', 'no-steps,all'])('stores each call without a step once: %s', (knobs) => {
    const said = simulate(file, '--seed', `${FIRST}`, '--seeds', `${SEEDS}`, '--knobs', knobs)
    expect(said.violation, said.again).toBeNull()
  }, 1_200_000)

  test('exempts at most a quarter of the scenarios with whole evidence from the launch law', () => {
    // Not the law's own list, so that a longer one fails here.
    const obscuring = ['clock-jump', 'power', 'lost-node', 'damage', 'disk-full', 'rival', 'replay']
    const knobs = ALL_KNOBS.filter((knob) => !obscuring.includes(knob)).join(',')
    const said = simulate(file, '--seed', `${FIRST}`, '--seeds', '40', '--knobs', knobs)
    expect(said.violation, said.again).toBeNull()
    expect(said.exemptions).not.toContain('obscured')
    expect(said.exemptions.length).toBeLessThanOrEqual(10)
  })

  test('keeps its promises with the intervals of a large job', async () => {
    const own = await bundled(null, 'large')
    const said = simulate(own, '--seed', `${FIRST}`, '--seeds', `${SEEDS / 4}`)
    rmSync(dirname(own), { recursive: true })
    expect([said.violation, said.seeds], said.again).toEqual([null, SEEDS / 4])
  })

  test(`keeps its promises under ${SEEDS} seeds of trouble`, () => {
    const [from, seeds] = repeated === undefined ? [FIRST, SEEDS] : [Number(repeated), 1]
    console.log(`simulates ${seeds} seeds from ${from} on`)
    const said = simulate(file, '--seed', `${from}`, '--seeds', `${seeds}`, '--jobs', seeds > 1 ? '2' : '1')
    console.log(`${said.seeds} seeds in ${Math.round(said.seconds)} s`)
    expect(said.violation, `${said.again}\n${said.violation?.message}`).toBeNull()
    expect(said.seeds).toBe(seeds)
  }, 1_200_000)
})
