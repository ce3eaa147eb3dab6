/** A user logs out of a node where a job of theirs runs: systemd deletes the job's files in shared memory. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Feed } from '../../lib/agent/feed.ts'
import { runAgent } from '../../lib/agent/index.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { Spool } from '../../lib/agent/spool/spool.ts'
import { openReader } from '../../lib/journal/index.ts'
import { kill, Place, TRAINER, until } from '../scenario/harness.ts'
import { MiniHead, pointsOf } from './mini-head.ts'
import { expected, makePlace, Owner } from './place.ts'

let place: Place
afterEach(() => place?.dispose())

const PYTHON = `
import os, sys, time
import rankzero
run = rankzero.init()
truth, step = open(os.environ["T_TRUTH"] + ".%d" % run.rank, "w"), 0
while not os.path.exists(os.environ["T_STOP"]):
    run.log({"a": step * 0.5, "b": 1.0}, step=step)
    truth.write("%d\\n" % step)
    truth.flush()
    step += 1
    time.sleep(0.001)
run.end()
`
const journals = (): number => place.shmFiles().filter((name) => name.endsWith('.jnl')).length

test.each([
  ['Node', 'mapped', 'lives on'], ['Node', 'mapped', 'is killed'], ['Node', 'not mapped', 'lives on'],
  ['Python', 'mapped', 'lives on'], ['Python', 'mapped', 'is killed'],
] as const)('journals of %s, %s, deleted twice in mid-run; their agent %s', async (language, form, agent) => {
  place = new Place(form === 'mapped' ? {} : { RANKZERO_NATIVE: '0' })
  const script = join(place.root, 'train.py')
  writeFileSync(script, PYTHON)
  const trainer = language === 'Node' ? [process.execPath, TRAINER] : ['/usr/bin/python3', script]
  const client = resolve(import.meta.dirname, '../../lib/python')
  const started = place.start(['run', '--nproc', '2', '--', ...trainer], {
    ...place.endless, T_METRICS: '2', T_RATE: '500', PYTHONPATH: client,
  })
  const more = async (steps: number): Promise<void> => {
    const from = [place.steps(0), place.steps(1)]
    await until('more steps', 60_000, () => from.every((n, rank) => place.steps(rank) >= n + steps))
  }
  await more(300)
  for (let time = 0; time < 2; time++) {
    await until('the journals of two ranks and their supervisor', 60_000, () => journals() === 3)
    rmSync(place.shm, { recursive: true })
    await more(100)
    if (agent === 'lives on') continue
    await until('new files', 60_000, () => journals() === 3)
    const pid = await place.one('agent')
    kill(pid)
    await until('another agent', 60_000, () => place.processes('agent').some((other) => other !== pid))
  }
  await more(300)
  place.stop()
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  const { state, status, books } = place.status()
  expect([state, status]).toEqual(['ended', 'finished'])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  expect(books).toMatchObject({ logged: 2 * (place.steps(0) + place.steps(1)), lost: 0 })
  expect(place.points()).toHaveLength(books.logged)
  await until('all processes gone', 60_000, () => place.processes().length === 0)
  expect(place.shmFiles()).toEqual([])
})

test('an agent that found only a spool goes on with the journal once it is made anew', async () => {
  const at = makePlace()
  const { dir, meeting, lockDir } = at.options
  const owner = new Owner(at)
  owner.log(3000)
  const spool = new Spool({
    directories: [join(dir, '.pending')], meeting, capBytes: 1 << 30, notes: new Notes(),
  })
  const earlier = new Feed(owner.origin, openReader(owner.journal.path), spool.shelf(owner.origin), 0)
  expect(earlier.save(1 << 20, 0)).toBe(true)
  earlier.reader!.close()
  earlier.shelf.close()
  rmSync(at.shm, { recursive: true })

  mkdirSync(join(dir, 'run-1'))
  const head = await new MiniHead(join(dir, 'run-1')).listen(lockDir, meeting)
  try {
    const done = runAgent(at.options)
    await until('what was spooled', 60_000, () => head.books.get(owner.instance)?.acked === 3002)
    owner.log(100)
    owner.journal.tick(Date.now())
    await until('what came after', 60_000, () => head.books.get(owner.instance)!.acked === 3102)
    expect(owner.journal.runId()).toBe('run-1')
    owner.end()
    expect(await done).toBe(0)
    expect(pointsOf(head.books.get(owner.instance)!)).toEqual(expected(3100))
    expect(readdirSync(at.shm)).toEqual([])
  } finally {
    head.close()
    at.remove()
  }
})
