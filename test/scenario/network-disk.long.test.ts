/** A live run on what looks like a network disk: each command reads it, and none is in its way. */
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import type { Audit } from '../../lib/state/types.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { kill, Place, sleep, TRAINER, until, type Ended } from './harness.ts'

let place: Place
afterEach(() => place?.dispose())

const SHADOW = join(import.meta.dirname, 'network.c')
const RANKS = 2

/** All below its root is on a disk that many nodes share. */
function onNetwork(): Place {
  const made = new Place()
  const library = join(made.root, 'network.so')
  execFileSync('cc', ['-shared', '-fPIC', '-O2', '-o', library, SHADOW, '-ldl'])
  Object.assign(made.env, { LD_PRELOAD: library, RZ_NETWORK: made.dir })
  chmodSync(made.root, 0o755)
  return made
}

/** Points that the aggregator has acknowledged, as it says itself. */
const admitted = (): number => place.picture()?.books.admitted ?? 0
const moreThan = (points: number): Promise<unknown> =>
  until(`more than ${points} points`, 60_000, () => admitted() > points)

/** Another user who may read the directory; who is no root can be himself only. */
const other = process.getuid?.() === 0
  ? ['/usr/bin/setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : ['/usr/bin/env']

const read = (...args: string[]): Promise<Ended> => place.run(args)
const readByOther = (...args: string[]): Promise<Ended> =>
  place.run([...other, process.execPath, place.cli, ...args], { HOME: '/nonexistent' }, '/')

it('is read by each command, for others too, beside readers that hang, and after a kill', async () => {
  place = onNetwork()
  const options = ['--nproc', `${RANKS}`, '--exit-timeout', '60']
  const training = ['run', ...options, '--', process.execPath, TRAINER]
  const run = place.start(training, { ...place.endless, T_RATE: '100' })
  await moreThan(0)
  const ledger = join(place.dir, place.runs()[0]!, 'ledger.sqlite')
  expect([existsSync(`${ledger}-journal`), existsSync(`${ledger}-wal`)]).toEqual([true, false])

  for (const ask of [read, readByOther]) {
    const before = admitted()
    const [status, audit, points, rows, lines, runs] = await Promise.all([
      ask('status', '--json'), ask('audit', '--json'), ask('export', '--points'), ask('export'),
      ask('console'), ask('runs', '--json'),
    ])
    for (const { stderr } of [status, audit, points, rows, lines, runs]) expect(stderr).toBe('')
    expect(JSON.parse(status.stdout) as RunStatus).toMatchObject({ state: 'live', ranks: RANKS })
    const books = JSON.parse(audit.stdout) as Audit
    expect(books).toMatchObject({ balanced: true })
    expect(points.stdout.split('\n').length).toBeGreaterThan(before)
    expect(rows.stdout.split('\n').length).toBeGreaterThan(before / RANKS / 2)
    expect(lines.code).toBe(0)
    expect(runs.stdout).toContain(place.runs()[0])
  }

  // Each is stopped at another instant of its reading, and stays so.
  for (let ms = 100; ms <= 600; ms += 100) {
    const reader = place.start(['export', '--points'])
    await sleep(ms)
    reader.child.kill('SIGSTOP')
    await moreThan(admitted())
  }

  kill(await place.one('aggregator'))
  expect((await read('audit', '--json')).stderr).toBe('')
  await moreThan(admitted())
  place.stop()
  expect((await run.ended).code).toBe(0)
  const steps = Array.from({ length: RANKS }, (_, rank) => place.steps(rank)).reduce((a, b) => a + b)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true, status: 'finished' })
  expect(place.points()).toHaveLength(steps * 2)
  expect(existsSync(`${ledger}-journal`)).toBe(false)
})
