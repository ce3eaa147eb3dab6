/** A run that was killed whole, and whose directory was then renamed, moved or copied, as people do. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { elect, headLockName, meetingPath } from '../../lib/lock/index.ts'
import { kill, Place, TRAINER, until } from './harness.ts'

const [RANKS, METRICS] = [2, 2]
let place: Place
afterEach(() => place?.dispose())

interface Killed {
  run: string
  /** Where it was. */
  dir: string
  /** Another parent of run directories. */
  away: string
  /** Points that log() has returned from. */
  logged: number
}

/** Everything of it at once, so that nobody delivers the rest. */
async function killed(env: NodeJS.ProcessEnv = {}, options: string[] = []): Promise<Killed> {
  place = new Place(env)
  const command = ['run', '--nproc', `${RANKS}`, ...options, '--', process.execPath, TRAINER]
  const started = place.start(command, { ...place.endless, T_METRICS: `${METRICS}`, T_RATE: '300' })
  await until('a picture with points', 60_000, () => (place.picture()?.books.merged ?? 0) > 0)
  await until('more steps', 60_000, () => place.steps(0) > 400 && place.steps(1) > 400)
  for (let looks = 0; looks < 5; looks++) for (const pid of place.processes()) kill(pid)
  await started.ended
  const [run] = place.runs()
  const away = join(place.root, 'away')
  mkdirSync(away)
  const logged = METRICS * (place.steps(0) + place.steps(1))
  return { run: run!, dir: join(place.dir, run!), away, logged }
}

/** All points are there, once; a log() may have returned in the instant before it could be written down. */
function expectWhole(dir: string, { run, logged }: Killed): void {
  const points = place.points(dir)
  const distinct = new Set(points.map(({ metric, step, rank }) => `${metric} ${step} ${rank}`))
  expect(distinct.size).toBe(points.length)
  expect(points.length).toBeGreaterThanOrEqual(logged)
  expect(points.length).toBeLessThanOrEqual(logged + RANKS * METRICS)
  expect(place.audit(dir)).toMatchObject({ run, balanced: true, complete: true })
  expect(place.status(dir)).toMatchObject({
    run, dir, state: 'ended', books: { logged: points.length, merged: points.length, lost: 0, pending: 0 },
  })
}

/** Rows that the backend jsonl has in the run directory. */
function sent(dir: string): number {
  const rows = readFileSync(join(dir, 'rows.jsonl'), 'utf8').trim().split('\n')
    .map((line) => JSON.parse(line) as { metric: string; step: number })
  return new Set(rows.map(({ metric, step }) => `${metric} ${step}`)).size
}

const sync = async (...args: string[]): Promise<void> => {
  const { code, stdout, stderr } = await place.run(['sync', ...args])
  expect(code, stdout + stderr).toBe(0)
}

it('was taken by a process that has not opened it, and goes: sync waits, and delivers', async () => {
  const was = await killed()
  const [, meeting = ''] = /aggregator-(\w+)\.lock/.exec(readdirSync(place.locks).join(' ')) ?? []
  const held = elect(place.locks, headLockName(meeting))
  rmSync(meetingPath(place.locks, meeting))
  setTimeout(() => held?.release(), 2000)
  expect(held).not.toBeNull()
  await sync()
  expectWhole(was.dir, was)
})

it('was renamed: it keeps its id and gets the rest, as status says', async () => {
  const was = await killed({}, ['--backend', 'jsonl'])
  const now = join(place.dir, 'resnet-final')
  renameSync(was.dir, now)
  expect(place.status('resnet-final')).toMatchObject({
    run: was.run, state: 'interrupted', remedy: `rankzero sync resnet-final --dir ${place.dir}`,
  })
  await sync('resnet-final')
  expectWhole(now, was)
  expect(sent(now)).toBe(place.rows(now).length)
  expect(existsSync(was.dir)).toBe(false)
})

it('was moved to another parent: its rest waits for it where it was, also on disk', async () => {
  // Without shared memory, journals are below the parent of the run directories.
  const was = await killed({ RANKZERO_SHM_DIR: '/proc/no-such-place' })
  const now = join(was.away, was.run)
  renameSync(was.dir, now)
  const { code, stdout, stderr } = await place.run(['sync', '--all'])
  expect([code, stdout]).toEqual([4, `${was.run}  the run directory ${was.dir} no longer exists\n`])
  expect(stderr).toContain('pass its new location')
  expect(place.runs()).toEqual([])
  await sync(now)
  expectWhole(now, was)
})

it('was moved with its parent, and what waited on disk with it', async () => {
  const was = await killed({ RANKZERO_SHM_DIR: '/proc/no-such-place' })
  const parent = join(was.away, 'runs')
  renameSync(place.dir, parent)
  await sync('--dir', parent)
  expectWhole(join(parent, was.run), was)
})

const SIDES = [['copy', 0], ['original', 1]] as const
it.each(SIDES)('was copied: both are whole, the %s first', async (_, first) => {
  const was = await killed({}, ['--backend', 'jsonl'])
  const copy = join(was.away, was.run)
  cpSync(was.dir, copy, { recursive: true, preserveTimestamps: true })
  const both = [copy, was.dir]
  await sync(both[first]!)
  expectWhole(both[first]!, was)
  await sync(both[1 - first]!)
  for (const dir of both) expectWhole(dir, was)
  expect(both.map(sent)).toEqual(both.map((dir) => place.rows(dir).length))
})

it('was copied and renamed: whichever is synced first gets the rest, the other follows', async () => {
  const was = await killed()
  const [copy, now] = [join(was.away, 'backup'), join(place.dir, 'final')]
  cpSync(was.dir, copy, { recursive: true })
  renameSync(was.dir, now)
  await sync(copy)
  await sync('final')
  for (const dir of [copy, now]) expectWhole(dir, was)
})

it('was copied beside itself: --all makes both whole', async () => {
  const was = await killed()
  const copy = join(place.dir, 'a-backup')
  cpSync(was.dir, copy, { recursive: true })
  await sync('--all')
  for (const dir of [copy, was.dir]) expectWhole(dir, was)
})
