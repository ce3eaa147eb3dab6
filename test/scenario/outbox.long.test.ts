/** Backend jsonl under real faults: its file says what the ledger says, whatever died or was full. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import type { Row } from '../../lib/state/types.ts'
import { kill, Place, random, SEED, sleep, TRAINER, until } from './harness.ts'

/** SIGKILLs of the aggregator in one run. */
const KILLS = Number(process.env['RANKZERO_TEST_KILLS'] ?? 6)

let place: Place
afterEach(() => place.dispose())

const train = (ranks: number, ...flags: string[]): string[] => [
  'run', '--backend', 'local,jsonl', '--nproc', `${ranks}`, ...flags, '--', process.execPath, TRAINER,
]

const linesOf = (path: string): Row[] =>
  readFileSync(path, 'utf8').split('\n').slice(0, -1).map((line) => JSON.parse(line) as Row)
const fileOf = (): string => join(place.dir, place.runs()[0]!, 'rows.jsonl')

/** The same rows, none of them twice. */
function expectSame(lines: readonly Row[]): void {
  const textOf = (row: Row): string => JSON.stringify(row)
  const [found, wanted] = [lines.map(textOf), place.rows().map(textOf)]
  const [there, known] = [new Set(found), new Set(wanted)]
  expect({
    missing: wanted.filter((row) => !there.has(row)).slice(0, 3),
    unknown: found.filter((row) => !known.has(row)).slice(0, 3),
    rows: found.length,
  }).toEqual({ missing: [], unknown: [], rows: wanted.length })
}

describe('backend jsonl', () => {
  // No deadline: a row that closes without a rank comes again, which is right, but not what is asked here.
  const patient = { RANKZERO_SEAL_AFTER: '600', RANKZERO_JOIN_TIMEOUT: '600' }

  it(`has each row once after ${KILLS} SIGKILLs of the aggregator (seed ${SEED})`, async () => {
    place = new Place(patient)
    const next = random(SEED)
    const started = place.start(train(2, '--exit-timeout', '30'),
      { T_METRICS: '3', T_STEPS: String(100 * KILLS), T_RATE: '50' })
    await until('two trainers', 60_000, () => place.processes('trainer').length === 2)
    let over = false
    void started.ended.then(() => {
      over = true
    })
    for (let kills = 0; kills < KILLS && !over; kills++) {
      const victim = await until('an aggregator', 60_000, () => over ? -1 : place.processes('aggregator')[0])
      // While it starts, reads, begins a batch, writes it, or ends.
      await sleep(next() * 2500)
      if (victim > 0) kill(victim)
    }
    const done = await started.ended
    expect(done.code, done.stderr).toBe(0)
    await place.run(['sync', 'latest'])
    expect(place.status()).toMatchObject({ state: 'ended', status: 'finished' })
    expectSame(linesOf(fileOf()))
    const { backends, ...books } = place.audit()
    expect(books).toMatchObject({ balanced: true, complete: true, problems: [] })
    expect(backends[1]).toMatchObject({
      name: 'jsonl', delivered: 2 * 3 * 100 * KILLS, pending: 0, rejected: 0, thinned: 0,
    })
  }, 300_000 + 20_000 * KILLS)

  it('waits for room on a full disk, says so, and `sync` goes on where it stood', async () => {
    const size = (how: string): string[] => ['-t', 'tmpfs', '-o', how, 'rz']
    place = new Place(patient)
    const small = join(place.root, 'small')
    mkdirSync(small)
    execFileSync('mount', [...size('size=64k'), small])
    const [env, run] = [{ RANKZERO_JSONL_DIR: small }, ['--exit-timeout', '4']]
    try {
      const done = await place.run(train(2, ...run), { ...env, T_METRICS: '4', T_STEPS: '500' })
      expect(done.code, done.stderr).toBe(0)
      // On a slow machine the end comes after the supervisor has gone.
      expect(done.stderr).toMatch(/(4,000 to jsonl\b|has not ended yet).*: rankzero sync/)
      await until('the end', 60_000, () => place.picture()?.state === 'ended')
      const file = join(small, `${place.runs()[0]}.jsonl`)
      expect(place.status()).toMatchObject({
        state: 'ended',
        backends: [{ name: 'local', pending: 0 }, { name: 'jsonl', pending: 4000 }],
      })
      expect(place.status().backends[1]!.fault).toContain('ENOSPC')
      expect(place.audit()).toMatchObject({ balanced: true, complete: false })
      execFileSync('mount', ['-o', 'remount,size=16m', small])
      // Whoever delivers need not know where: the run does.
      const synced = await place.run(['sync', 'latest'])
      expect(synced.code, synced.stderr + synced.stdout).toBe(0)
      expectSame(linesOf(file))
      expect(place.audit()).toMatchObject({ balanced: true, complete: true })
      expect(statSync(file).size).toBeGreaterThan(65_536)
    } finally {
      execFileSync('umount', ['-l', small])
    }
  })

  it('gets a row again when a late point has changed it', async () => {
    place = new Place(patient)
    const code = `for (let step = 0; step < 10; step++) run.log({ a: step }, { step })
      await sleep(3000)
      run.log({ a: -1 }, { step: 3 })`
    const script = join(import.meta.dirname, 'script.js')
    const done = await place.run(['run', '--', process.execPath, script],
      { T_CODE: code, RANKZERO_BACKEND: 'jsonl' })
    expect(done.code, done.stderr).toBe(0)
    const lines = linesOf(fileOf())
    expect(lines.map(({ step, value }) => [step, value])).toEqual(
      [...Array.from({ length: 10 }, (_, step) => [step, step]), [3, -1]])
    expectSame(lines.filter((_, i) => i !== 3))
    expect(place.audit()).toMatchObject({
      balanced: true, complete: true, backends: [{ name: 'local' }, { name: 'jsonl', delivered: 11 }],
    })
  })
})
