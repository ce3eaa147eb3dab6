/** The lifetime of a run's follower, and what a request costs. */
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { HAS_PROC } from '../../lib/base/platform.ts'
import { readRun } from '../../lib/reader/run-summary.ts'
import { Viewer } from '../../lib/reader/status-watcher.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { RunData } from '../../lib/ui/server/run-data.ts'
import { RunFollower, type Subscriber } from '../../lib/ui/server/run-follower.ts'
import type { ListHints } from '../../lib/ui/server/run-index.ts'
import { writeRun } from '../query/a-run.ts'

const id = '20261224-120000.000-000001'
let dir: string
let run: { id: string; dir: string }
let data: RunData
let listings: (ListHints | undefined)[]

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-ui-'))
  run = { id, dir: join(dir, id) }
  writeRun(dir, id)
  listings = []
  data = new RunData({
    dir,
    list: (hints) => (listings.push(hints), readdirSync(dir).includes(id) ? [run] : []),
    read: () => readRun({ run: id, dir: run.dir }, new Viewer({ run: id, dir: run.dir })),
    status: async () => ({ ...unknown({ run: id, dir: run.dir }), state: 'ended', updatedAt: 1, ranks: 2 }),
  })
})
afterEach(() => {
  data.close()
  rmSync(dir, { recursive: true })
})

/** On a busy machine, an answer can come before the listing is complete. */
async function listAll(): Promise<void> {
  if ((await data.runs(0)).isPart) await listAll()
}

function openFiles(): string[] {
  const targets = readdirSync('/proc/self/fd').map((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`)
    } catch {
      return ''
    }
  })
  return targets.filter((path) => path.startsWith(run.dir))
}

it.runIf(HAS_PROC).each([
  ['is released', async () => data.release(id)],
  ['is deleted by a command', () => (rmSync(run.dir, { recursive: true }), listAll())],
])('all tabs share one open ledger, which is closed when the run %s', async (_, end) => {
  await listAll()
  await data.series(run, { metrics: ['loss'], from: 0, to: Infinity, most: 100, rank: null })
  await data.counts(run, { type: 'histogram', name: 'w', since: 0 })
  await data.lines(run, { text: '', rank: null, first: null, step: null, most: 10 })
  await data.media(run, Infinity)
  expect(openFiles().filter((path) => path.endsWith('ledger.sqlite'))).toHaveLength(1)
  await end()
  expect(openFiles()).toEqual([])
})

it('finds many runs with one look at only their directories', () => {
  const ids = [id, 'other', 'third']
  expect(data.findAll(ids)).toEqual([run])
  expect(listings).toEqual([{ only: ids }])
})

it('runs subscribers in turns, gives a late request a new pass, and abandons all on close', async () => {
  const follower = new RunFollower(run.dir)
  const passes = { started: 0, left: 0, mayEnd: 0 }
  const long: Subscriber = {
    *read() {
      const pass = ++passes.started
      try {
        while (pass > passes.mayEnd) yield
      } finally {
        passes.left++
      }
    },
  }
  const short: Subscriber = {
    *read(ledger) {
      yield* ledger.entries()
    },
  }
  const [first, second, third] = [follower.catchUp(long), follower.catchUp(long), follower.catchUp(long)]
  expect(await follower.catchUp(short)).toBe(true)
  expect(passes).toMatchObject({ started: 1, left: 0 })
  passes.mayEnd = 1
  expect(await first).toBe(true)
  await follower.catchUp(short)
  follower.close()
  expect(await Promise.all([second, third, follower.catchUp(short)])).toEqual([false, false, false])
  expect(passes).toMatchObject({ started: 2, left: 2 })
})
