/** Replays that take longer than the start-up timeouts: a real aggregator, slowed down with SIGSTOP. */
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'vitest'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { sleepSync } from '../../lib/base/clock.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { DAEMON_READY_MS } from '../../lib/launch/limits.ts'
import { KEY_FREE_MS } from '../../lib/lock/limits.ts'
import { readReplay } from '../../lib/lock/replay.ts'
import { kill, Place, sleep, TRAINER, until } from './harness.ts'

const TRAIN = ['--', process.execPath, TRAINER]
const POINTS = 200
/** About two seconds of replay. */
const PADDING = 400_000
const CHUNK = 5000

function newPlace({ onTestFinished }: TestContext): Place {
  const place = new Place()
  onTestFinished(() => place.dispose())
  return place
}

async function finishedRun(place: Place): Promise<string> {
  await place.run(['run', '--exit-timeout', '60', ...TRAIN])
  await until('the daemons to exit', 60_000, () => place.processes().length === 0)
  return place.runs()[0]!
}

/** Appends notes that change nothing but the length of the replay. */
async function lengthen(place: Place, run: string): Promise<void> {
  const ledger = openLedger(ledgerPath(join(place.dir, run)))
  for (let done = 0; done < PADDING; done += CHUNK) {
    ledger.append(Array.from({ length: CHUNK }, () => ({ type: 'note', kind: 'padding', at: 1, body: {} })))
    // A concurrent test would miss its whole replay while the event loop is blocked.
    await sleep(0)
  }
  ledger.close()
}

function replayed(place: Place): number | undefined {
  const name = readdirSync(place.locks).find((each) => each.endsWith('.replay'))
  return name === undefined ? undefined : readReplay(join(place.locks, name))?.done
}

/** Stops the aggregator once for each pause, and lets it report progress in between. */
async function slowDown(place: Place, pausesMs: number[], whileStopped = async () => {}): Promise<void> {
  const pid = await place.one('aggregator')
  let last: number | undefined
  for (const [i, ms] of pausesMs.entries()) {
    // In short, synchronous slices, so that the replay cannot end unobserved.
    last = await until('replay progress', 60_000, () => {
      kill(pid, 'SIGCONT')
      sleepSync(100)
      kill(pid, 'SIGSTOP')
      return replayed(place) !== last && replayed(place)
    })
    await sleep(ms)
    if (i === pausesMs.length - 1) await whileStopped()
  }
  kill(pid, 'SIGCONT')
}

/** A program in place of rankzero whose aggregators exit at once. */
function failing(place: Place, when: 'once' | 'always'): string {
  const path = join(place.root, 'failing')
  const mark = `mkdir ${when === 'always' ? '-p' : ''} '${path}.failed' 2>/dev/null`
  const fail = `[ "$1" = aggregator ] && ${mark} && exit 1`
  writeFileSync(path, `#!/bin/sh\n${fail}\nexec '${process.execPath}' '${place.cli}' "$@"\n`, { mode: 0o755 })
  return path
}

const PAST_TIMEOUT = [0.52 * DAEMON_READY_MS, 0.52 * DAEMON_READY_MS]

describe.concurrent('an aggregator that is slow to start, or fails to', { timeout: 180_000 }, () => {
  it('run --resume waits for a long replay and shows its progress', async (context) => {
    const [place, { expect }] = [newPlace(context), context]
    const run = await finishedRun(place)
    await lengthen(place, run)
    const job = place.start(['run', '--resume', run, '--exit-timeout', '60', ...TRAIN])
    await slowDown(place, PAST_TIMEOUT)
    const { code, stderr } = await job.ended
    expect(code, stderr).toBe(0)
    expect(stderr).toMatch(/replaying the ledger of run \S+: \d+% of 400,\d+ entries/)
    expect(stderr).not.toContain('could not be opened')
    expect(place.runs()).toEqual([run])
    expect(place.picture(run)).toMatchObject({ status: 'finished', books: { admitted: 2 * POINTS } })
  })

  it('sync waits for a long replay, during which the key stays held', async (context) => {
    const [place, { expect }] = [newPlace(context), context]
    const job = place.start(['run', '--key', 'held', ...TRAIN], { ...place.endless, T_RATE: '50' })
    await until('points', 60_000, () => (place.picture()?.books.admitted ?? 0) > 0)
    await until('all to be killed', 60_000, () => place.processes().map((pid) => kill(pid)).length === 0)
    await job.ended
    const run = place.runs()[0]!
    await lengthen(place, run)
    const sync = place.start(['sync', run, '--json'])
    expect(PAST_TIMEOUT[0]).toBeGreaterThan(KEY_FREE_MS)
    await slowDown(place, PAST_TIMEOUT, async () => {
      expect((await place.run(['run', '--key', 'held', '--', 'true'])).code).toBe(75)
    })
    const { code, stdout, stderr } = await sync.ended
    expect(code, stdout + stderr).toBe(0)
    expect(stderr).toContain('replaying the ledger')
    expect(JSON.parse(stdout)).toMatchObject({ run, state: 'ended', pending: 0 })
  })

  it('a failed sync counts the points that wait in a spool', async (context) => {
    const [place, { expect }] = [newPlace(context), context]
    const broken = { RANKZERO_CLI: failing(place, 'always'), RANKZERO_EXIT_TIMEOUT: '1' }
    await place.run([process.execPath, TRAINER], broken)
    await until('the agent to leave', 60_000, () => place.processes().length === 0)
    expect(place.shmFiles()).toEqual([])
    const failed = await place.run(['sync', '--json'], broken)
    expect([failed.code, JSON.parse(failed.stdout).pending]).toEqual([4, POINTS])
    const synced = await place.run(['sync', '--json'])
    expect(JSON.parse(synced.stdout)).toMatchObject({ delivered: POINTS, pending: 0 })
  })

  it('--resume keeps the run id if the aggregator fails', async (context) => {
    const [place, { expect }] = [newPlace(context), context]
    const run = await finishedRun(place)
    const env = { RANKZERO_CLI: failing(place, 'once') }
    const { code, stderr } = await place.run(['run', '--resume', run, '--exit-timeout', '60', ...TRAIN], env)
    expect(code, stderr).toBe(0)
    expect(stderr).toContain('could not be opened')
    await until('the points', 60_000, () => place.picture(run)?.books.admitted === 2 * POINTS)
    expect(place.runs()).toEqual([run])
  })
})
