/** Costs that can be counted, and so hold on any machine under any load. bench/guard.js compares times. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BUDGETS, countFileOperations } from '../../bench/file-operations.js'
import { statusGrowth } from '../../bench/growth/restarts.js'
import { firstPageMB, PAGE_MB } from '../../bench/growth/runs.js'
import { runJob } from '../../bench/job.js'
import { DISK_LIMIT, USUAL } from '../../bench/long/definitions.js'
import { diskUse, syncedRun } from '../../bench/long/operations.js'
import { METRIC } from '../../bench/long/values.js'
import { Workspace } from '../../bench/long/workspace.js'
import { straceOnNetworkDisk } from '../../bench/network-disk.js'
import { peerNamed } from '../../bench/peers.js'
import { TRIALS } from '../../bench/trials.js'
import type { Ledger } from '../../lib/ledger/index.ts'
import { historyOf } from '../../lib/query/history.ts'
import { openToRead } from '../../lib/query/index.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { envOf, PYTHON } from '../python/kit.ts'
import { overviewOf } from '../query/overview-kit.ts'
import { CLI, Place, TRAINER } from '../scenario/harness.ts'

interface Trial {
  name: string
  jobs: Record<'idle' | 'full', Parameters<typeof runJob>[1]>
  measures: { disk: { of: (jobs: object) => number } }
}

function entriesRead(dir: string, read: (ledger: Ledger) => void): number {
  const ledger = openToRead(dir)
  const entries = ledger.entries.bind(ledger)
  let count = 0
  vi.spyOn(ledger, 'entries').mockImplementation(function* (...range) {
    for (const entry of entries(...range)) {
      count++
      yield entry
    }
  })
  read(ledger)
  ledger.close()
  return count
}

test('a run of 40,000 steps takes few bytes per point, and its rows and charts read few entries', () =>
  Workspace.use(async (space: Workspace) => {
    const { run } = await syncedRun(space, { ...USUAL, steps: 40_000 })
    expect(diskUse(run)['total']).toBeLessThanOrEqual(DISK_LIMIT)
    const read = entriesRead(run.dir, (ledger) => {
      expect([...rows(ledger, { metric: METRIC })]).toHaveLength(40_000)
      const history = historyOf(ledger)
      overviewOf(ledger, history, history.metrics.list[0]!, { buckets: 800 })
    })
    // The ledger has over 360,000.
    expect(read).toBeLessThanOrEqual(10)
  }))

test('a burst takes few bytes per point on disk', async () => {
  const { jobs, measures } = (TRIALS as unknown as Trial[]).find(({ name }) => name === 'tree')!
  const idle = await runJob(peerNamed('rankzero'), jobs.idle)
  const full = await runJob(peerNamed('rankzero'), jobs.full)
  // On a busy machine, the burst lasts long enough to be indexed. The test above limits those files.
  full.tree.diskBytes -= full.tree.derivedBytes
  expect(measures.disk.of({ idle, full })).toBeLessThanOrEqual(4.15)
})

test('status.json stays small after 30 launches', async () => {
  expect(await statusGrowth()).toBeLessThanOrEqual(5)
})

test.each(['many', 'wide'])("the dashboard's first page stays small with %s runs", async (shape) => {
  expect(await firstPageMB(shape)).toBeLessThanOrEqual(PAGE_MB)
})

test('a job starts three processes, and syncs a network disk by the second, not by the step', async () => {
  const place = new Place({ T_STEPS: '1000', T_RATE: '100', RANKZERO_EXIT_TIMEOUT: '60' })
  onTestFinished(() => place.dispose())
  const { args, trace } = straceOnNetworkDisk(place.root, 'execve,fsync,fdatasync')
  const job = [process.execPath, CLI, 'run', '--nproc', '4', '--', process.execPath, TRAINER]
  const { code, stderr, ms } = await place.run(['/usr/bin/strace', ...args, ...job], {
    RZ_NETWORK: place.dir,
  })
  expect(code, stderr).toBe(0)
  expect(place.picture()).toMatchObject({ status: 'finished', books: { admitted: 8000 } })
  const calls = readFileSync(trace, 'utf8')
  const started = [...calls.matchAll(/execve\("[^"]*\/node", .*?main\.js", "([\w-]+)"/g)].map(
    ([, name]) => name!,
  )
  expect(started.sort()).toEqual(['agent', 'aggregator', 'run'])
  // A slower machine gets a larger allowance. The start and the end take about 100 calls.
  expect(calls.match(/ f(data)?sync\(/g)!.length).toBeLessThanOrEqual(130 + (5 * ms) / 1000)
})

test('a quiet job with a key spares the shared disk', async () => {
  const { creations, renames, lookups } = await countFileOperations({
    ranks: 4,
    rate: 10,
    warmUpS: 15,
    windowS: 20,
  })
  // The status and the key's heartbeat go on, so less would mean that the calls were not seen.
  expect(Math.min(creations, renames, lookups)).toBeGreaterThan(500)
  expect(Math.max(creations, renames)).toBeLessThanOrEqual(BUDGETS.creations)
  expect(lookups).toBeLessThanOrEqual(BUDGETS.lookups)
})

test('30 instant trials start at most 6 daemons, and a loop over their runs one reader', async () => {
  const place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
  onTestFinished(() => place.dispose())
  const trace = join(place.root, 'trace')
  const code = `
import rankzero
for trial in range(30):
    with rankzero.init(config={"trial": trial}) as run: run.log({"loss": trial})
print(sum(run.rows("loss")["value"][0] == run.params["trial"] for run in rankzero.runs()))`
  const strace = ['/usr/bin/strace', '-f', '--seccomp-bpf', '-s999', '-o', trace, '-e', 'trace=execve']
  const { stdout, stderr } = await place.run([...strace, PYTHON, '-c', code], envOf(place))
  expect(stdout, stderr).toBe('30\n')
  const started = (names: string): number =>
    readFileSync(trace, 'utf8').match(new RegExp(`execve\\("[^"]*/node", .*?main\\.js", "(${names})"`, 'g'))!
      .length
  expect(started('agent|aggregator')).toBeLessThanOrEqual(6)
  expect(started('columns')).toBe(1)
})
