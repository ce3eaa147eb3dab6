/** What others see of a run: another user, who watches it from its beginning, who lists a directory. */
import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { afterEach, describe, expect, it } from 'vitest'
import type { RunSummary } from '../../lib/reader/run-summary.ts'
import { nodeChild } from '../ledger/processes.ts'
import { kill, Place, TRAINER, until } from './harness.ts'

let place: Place
afterEach(() => place?.dispose())

const train = (...options: string[]): string[] =>
  ['run', '--nproc', '2', ...options, '--', process.execPath, TRAINER]

describe('another user', () => {
  const asNobody = (...args: string[]): { code: number | null; out: string; err: string } => {
    const command = ['--reuid=65534', '--regid=65534', '--clear-groups', process.execPath, place.cli, ...args]
    const { status, stdout, stderr } = spawnSync('setpriv', command,
      { env: { ...place.env, HOME: '/nonexistent' }, cwd: '/', encoding: 'utf8' })
    return { code: status, out: stdout, err: stderr }
  }
  /** Of this test only: a temporary directory is closed to others. */
  const open = (): void => chmodSync(place.root, 0o755)

  it('who may read the ledger sees the run, also one whose picture is closed or gone', async () => {
    place = new Place()
    open()
    expect((await place.run(train(), { T_STEPS: '50' })).code).toBe(0)
    const dir = join(place.dir, place.runs()[0]!)
    const own = place.status()
    const facts = { run: own.run, state: 'ended', status: 'finished', books: own.books, ranks: 2 }
    const seen = (): unknown => JSON.parse(asNobody('status', '--json').out)
    expect(seen()).toMatchObject(facts)
    // As older versions leave it.
    chmodSync(join(dir, 'status.json'), 0o600)
    expect(seen()).toMatchObject({ ...facts, metrics: own.metrics })
    expect(asNobody('runs').out).toMatch(/finished .* 2 +200 /)
    expect(asNobody('export').out.trim().split('\n').length).toBe(100)
    rmSync(join(dir, 'status.json'))
    expect(place.status()).toMatchObject({ ...facts, metrics: own.metrics })
  })

  it('who may not is told so, with whose it is, by each command', async () => {
    place = new Place()
    open()
    expect((await place.run(train(), { T_STEPS: '5' })).code).toBe(0)
    const dir = join(place.dir, place.runs()[0]!)
    const ledger = join(dir, 'ledger.sqlite')
    const told = (closed: string): void => {
      for (const name of ['status', 'console', 'export', 'audit']) {
        const { code, out, err } = asNobody(name)
        expect([name, code, out]).toEqual([name, 3, ''])
        expect(err)
          .toContain(`user 65534 has no permission to read ${closed}: it belongs to user 0 and has mode `)
        expect(err).toMatch(/\[NOT_READABLE\]\n.*to do: ask its owner to run: chmod /)
      }
    }
    chmodSync(ledger, 0o600)
    told(ledger)
    expect(asNobody('runs').out).toMatch(/unreadable .* has no permission to read/)
    chmodSync(dir, 0o700)
    told(dir)
    chmodSync(place.dir, 0o700)
    told(place.dir)
    expect(asNobody('runs').err).toContain('[NOT_READABLE]')
  })
})

describe('who follows a run', () => {
  it('stays while it begins, and while it recovers from a killed aggregator', async () => {
    place = new Place()
    const job = place.start(train(), { ...place.endless, T_RATE: '50' })
    await until('a picture', 60_000, () => (place.picture()?.members.length ?? 0) === 2)
    const watching = place.start(['status', '--watch', '--json'])
    const following = place.start(['console', '--follow'])
    const states = (): string[] => watching.stdout().split('\n').slice(0, -1)
      .map((line) => (JSON.parse(line) as { state: string }).state)
    await until('the first look', 60_000, () => states().length > 0)
    for (let kills = 0; kills < 2; kills++) {
      const { term, processes } = place.picture()!
      // Not any aggregator: one that came too late is about to leave.
      kill(processes.find(({ role }) => role === 'aggregator')!.pid)
      await until('the next aggregator', 60_000, () => (place.picture()?.term ?? 0) > term)
    }
    expect(watching.child.exitCode).toBe(null)
    expect(following.child.exitCode).toBe(null)
    place.stop()
    expect((await job.ended).code).toBe(0)
    expect((await watching.ended).code).toBe(0)
    expect((await following.ended).code).toBe(0)
    expect(states().at(-1)).toBe('ended')
    expect(states()).not.toContain('interrupted')
  })

  it('stays where there is an aggregator at work, and no picture yet', async () => {
    place = new Place()
    const dir = join(place.dir, '20260101-000000.000-abcdef')
    mkdirSync(dir, { recursive: true })
    writeFileSync(join(dir, 'endpoint.json'), '{}')
    const head = nodeChild('lock.mjs', join(dir, 'term.lock'))
    await head.next()
    expect(await head.ask('try')).toMatchObject({ held: true })
    const watching = place.start(['status', '--watch'])
    const following = place.start(['console', '--follow'])
    await until('its first look', 60_000, () => watching.stdout().includes('state      opening'))
    expect([watching.child.exitCode, following.child.exitCode]).toEqual([null, null])
    await head.kill()
    // Nobody goes on with it.
    expect((await watching.ended).stdout).toMatch(/state {6}interrupted/)
    expect((await following.ended).signal).toBe(null)
  })
})

it('on a terminal, status --watch fits its height', async () => {
  place = new Place()
  expect((await place.run(train(), { T_METRICS: '40', T_STEPS: '3' })).code).toBe(0)
  const command = `stty rows 12 cols 60; exec ${process.execPath} ${place.cli} status --watch`
  const words = ['-qefc', command, '/dev/null']
  const { stdout } = spawnSync('script', words, { env: place.env, encoding: 'utf8' })
  const lines = stripVTControlCharacters(stdout).trimEnd().split('\r\n')
  expect(lines.length).toBe(11)
  expect(lines[1]).toMatch(/^state {6}ended, finished/)
  expect(lines.at(-1)).toContain('more metrics')
})

it('--metric finds metrics among hundreds', async () => {
  place = new Place()
  expect((await place.run(train(), { T_METRICS: '230', T_STEPS: '3' })).code).toBe(0)
  const shown = place.json<{ metrics: { metric: string }[] }>(['status', '--json', '--metric', 'm22*'])
  const names = ['m22', ...Array.from({ length: 10 }, (_, i) => `m22${i}`)]
  expect(shown.metrics.map(({ metric }) => metric)).toEqual(names)
  expect((await place.run(['status', '--metric', 'nothing'])).stdout).toContain('no metric matches nothing')
})

it('a directory lists its runs, and part of an id is enough for each command', async () => {
  place = new Place()
  expect((await place.run(train('--name', 'one'), { T_STEPS: '10' })).code).toBe(0)
  const failing = train('--name', 'two', '--on-failure', 'continue')
  expect((await place.run(failing, { T_STEPS: '20', T_LEAVE: 'exit3' })).code).toBe(3)
  const [one, two] = place.runs()
  const listed = (await place.run(['runs', '--json', '--metric', 'm01'])).stdout.trim().split('\n')
    .map((line) => JSON.parse(line) as RunSummary)
  const last = (step: number): object => ({ state: 'ended', ranks: 2, metrics: [{ metric: 'm01', step }] })
  expect(listed).toMatchObject([
    { run: one, status: 'finished', name: 'one', ...last(9) },
    { run: two, status: 'failed', name: 'two', ...last(19) },
  ])
  expect(listed.map(({ books }) => books!.logged)).toEqual([40, 80])
  expect(place.audit(one!.slice(-6)).run).toBe(one)
  expect(place.status(two!.slice(-6)).run).toBe(two)
  expect(place.points(one!.slice(0, -3)).length).toBe(40)
  for (const name of ['console', 'sync']) {
    expect((await place.run([name, one!.slice(-6)])).code, name).toBe(0)
    const { code, stderr } = await place.run([name, one!.slice(0, 8)])
    const why = `matches 2 runs in ${place.dir}: ${two}, ${one}`
    expect([code, stderr]).toEqual([2, expect.stringContaining(why)])
  }
  expect(existsSync(join(place.dir, one!.slice(-6)))).toBe(false)
})
