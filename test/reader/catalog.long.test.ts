/** Lists from the catalog must equal lists from the run directories, whatever happened to either. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { statusPath } from '../../lib/ledger/run-paths.ts'
import { runs } from '../../lib/read.ts'
import { ALL_METRICS, unpack } from '../../lib/reader/catalog/core-packed.ts'
import { fingerprintOf } from '../../lib/reader/catalog/fingerprint.ts'
import { queryEntries, queryRuns, type RunQuery } from '../../lib/reader/core-run-query.ts'
import { editsPath } from '../../lib/query/edits.ts'
import { findRun, listRuns } from '../../lib/reader/find-run.ts'
import { CATALOG_RUNS_MIN } from '../../lib/reader/limits.ts'
import { RunCatalog } from '../../lib/reader/run-catalog.ts'
import { listEntries, type ListEntry } from '../../lib/reader/run-entries.ts'
import { readRun, type RunSummary } from '../../lib/reader/run-summary.ts'
import { Viewer } from '../../lib/reader/status-watcher.ts'
import { SNAPSHOT_METRICS_MAX } from '../../lib/state/limits.ts'
import { RunIndex } from '../../lib/ui/server/run-index.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { idOf, metricOf, writeRun } from './ended-runs.ts'

const RUNS = CATALOG_RUNS_MIN + 4
/** Changes go to these few runs, so that they pile up. */
const CHANGED = 4
const QUERIES: RunQuery[] = [
  { filter: 'loss<0.5 or last.acc:*', sort: '-acc', archived: true },
  { filter: 'lr<1 -name:edited', sort: 'metrics.loss', limit: 20 },
  { filter: 'losss<1' },
]

let place: Place
beforeEach(() => {
  place = new Place()
  vi.stubEnv('HOME', place.env['HOME'])
})
afterEach(() => {
  vi.unstubAllEnvs()
  place.dispose()
})

const folder = (): string => join(place.env['HOME']!, '.rankzero', 'catalog')
const files = (): string[] =>
  fs.existsSync(folder()) ? fs.readdirSync(folder()).map((name) => join(folder(), name)) : []
const settle = (dir: string): Promise<boolean> =>
  until('old enough files', 10_000, () => listRuns(dir).every((one) => fingerprintOf(one.dir) !== null))

function cachedRuns(dir: string): string[] {
  const catalog = new RunCatalog(dir)
  return listRuns(dir).flatMap((one) => (catalog.take(one.dir) === null ? [] : one.run))
}

async function fill(dir: string): Promise<void> {
  for (let n = 0; n < RUNS; n++) writeRun(dir, n, [metricOf('loss', n / 64), metricOf('acc', 1 - n / 64)])
  await settle(dir)
}

async function entriesOf(dir: string): Promise<ListEntry[]> {
  const entries = []
  for await (const entry of listEntries(dir)) entries.push(entry)
  return entries
}

const fromDirectories = (dir: string): Promise<RunSummary[]> =>
  Promise.all(listRuns(dir).map(async (found) => (await readRun(found, new Viewer(found, '*'))).summary))

function outcomeOf(query: () => { runs: RunSummary[]; columns: string[] }): unknown {
  try {
    const { runs: found, columns } = query()
    return { dirs: found.map(({ dir }) => dir), columns }
  } catch (error) {
    return String(error)
  }
}

async function compare(dir: string): Promise<void> {
  const [entries, direct] = [await entriesOf(dir), await fromDirectories(dir)]
  const listed = entries.map(({ facts, metrics }) => ({ ...facts, metrics: unpack(metrics, ALL_METRICS) }))
  expect(JSON.stringify(listed, null, 1)).toBe(JSON.stringify(direct, null, 1))
  for (const query of QUERIES) {
    expect(outcomeOf(() => queryEntries(entries, query))).toEqual(outcomeOf(() => queryRuns(direct, query)))
  }
}

/** As `rsync --inplace` does: the inode, the size and the modification time stay. */
function overwrite(path: string, change: (text: string) => string): void {
  if (!fs.existsSync(path)) return
  const times = join(place.root, 'times')
  const text = fs.readFileSync(path, 'utf8').replace(/,"crc":"\w+"/, (crc) => ' '.repeat(crc.length))
  execFileSync('touch', ['-r', path, times])
  fs.writeFileSync(path, change(text))
  execFileSync('touch', ['-r', times, path])
}

const METRICS = fc.array(
  fc
    .tuple(
      fc.constantFrom('loss', 'acc', 'a"\n[{"metric":"loss",', 'ü'),
      fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.constantFrom(0, null, 'NaN' as const)),
      fc.constantFrom(
        {},
        { best: { step: 3, value: 0.25 }, goal: 'min' },
        { role: 'eval' },
        { stepMetric: 'ü' },
      ),
    )
    .map((args) => metricOf(...args)),
  { maxLength: 4 },
)
const CHANGE = fc.record({
  n: fc.nat(CHANGED - 1),
  other: fc.nat(CHANGED - 1),
  metrics: METRICS,
  digit: fc.nat(9),
})
type Change = typeof CHANGE extends fc.Arbitrary<infer Value> ? Value : never

function copy(from: string, to: string): void {
  if (from !== to && fs.existsSync(from)) fs.cpSync(from, to, { recursive: true, preserveTimestamps: true })
}

const CHANGES: Record<string, (dir: string, run: string, change: Change) => unknown> = {
  resume: (dir, _, { n, metrics }) =>
    writeRun(dir, n, metrics, { state: 'live', status: null, endedAt: null }),
  end: (dir, _, { n, metrics }) => writeRun(dir, n, metrics),
  edit: (_, run, { digit }) =>
    fs.existsSync(run) &&
    fs.writeFileSync(editsPath(run), JSON.stringify({ name: `edited-${digit}`, archived: digit < 3 })),
  'edit in place': (_, run, { digit }) => overwrite(editsPath(run), (text) => text.replace(/\d/, `${digit}`)),
  'undo edits': (_, run) => fs.rmSync(editsPath(run), { force: true }),
  'sync in place': (_, run, { digit }) =>
    overwrite(statusPath(run), (text) => text.replace(/"step":\d/, `"step":${digit}`)),
  delete: (_, run) => fs.rmSync(run, { recursive: true, force: true }),
  'delete the status': (_, run) => fs.rmSync(statusPath(run), { force: true }),
  'mark as unused': (_, run) => fs.existsSync(run) && fs.writeFileSync(join(run, 'unused.json'), '{}'),
  'copy over another': (dir, run, { other }) => copy(run, join(dir, idOf(other))),
  'copy to a name': (dir, run) => copy(run, join(dir, 'backup')),
  'delete the catalog': () => fs.rmSync(folder(), { recursive: true, force: true }),
}

it('equals the run directories after edits, resumes, deletions, copies and concurrent writers', async () => {
  const step = fc.record({
    name: fc.constantFrom(...Object.keys(CHANGES)),
    change: CHANGE,
    // A slow list that began before the change stores its results after the next one.
    overtaken: fc.boolean(),
    waits: fc.boolean(),
  })
  const property = fc.property(fc.array(step, { minLength: 6, maxLength: 12 }), async (steps) => {
    const dir = fs.mkdtempSync(join(place.root, 'runs-'))
    await fill(dir)
    for (const { name, change, overtaken, waits } of steps) {
      const slow = listEntries(dir)
      for (let n = 0; n < (overtaken ? CHANGED + 1 : Infinity); n++) if ((await slow.next()).done) break
      CHANGES[name]!(dir, join(dir, idOf(change.n)), change)
      if (waits) await settle(dir)
      await compare(dir)
      while (!(await slow.next()).done);
      await compare(dir)
    }
    expect(cachedRuns(dir).length).toBeGreaterThanOrEqual(RUNS - CHANGED)
  })
  await fc.assert(property, { numRuns: 8 })
})

it.each(Object.keys(CHANGES))('notices the change "%s" of a cached run', async (name) => {
  await fill(place.dir)
  const run = join(place.dir, idOf(0))
  fs.writeFileSync(editsPath(run), '{"name":"edited-0"}')
  await settle(place.dir)
  await compare(place.dir)
  expect(cachedRuns(place.dir)).toHaveLength(RUNS)
  CHANGES[name]!(place.dir, run, { n: 0, other: 1, digit: 5, metrics: [] })
  await compare(place.dir)
})

it('follows a real run that is wider than status.json, while several commands write', async () => {
  const trainer = script(
    place,
    `
import sys, rankzero
run = rankzero.init()
run.log({"layer/%d" % n: n for n in range(${SNAPSHOT_METRICS_MAX})}, step=int(sys.argv[1]))
run.log({"last": int(sys.argv[1])}, step=int(sys.argv[1]))`,
  )
  const list = async (filter: string): Promise<string[]> => {
    const { code, stdout, stderr } = await place.run(['runs', '--filter', filter, '--metric', 'la*t'])
    expect([code, stderr]).toEqual([0, ''])
    return stdout.trim().split('\n').slice(1)
  }
  const train = async (step: number): Promise<void> => {
    const args = ['run', '--key', 'wide', '--resume', 'allow', '--', PYTHON, trainer, `${step}`]
    expect((await place.run(args, envOf(place))).code).toBe(0)
  }
  await fill(place.dir)
  await train(1)
  await settle(place.dir)
  for (const lines of await Promise.all([1, 2, 3].map(() => list('last=1')))) expect(lines).toHaveLength(1)
  expect(cachedRuns(place.dir)).toHaveLength(RUNS + 1)
  await Promise.all([train(2), list('last>0'), list('last>0')])
  expect(await list('last=2')).toEqual([expect.stringMatching(/last 2$/)])
  expect(runs({ dir: place.dir, filter: 'last=2' })).toHaveLength(1)
  await compare(place.dir)
})

it('finds a run by its new name, and no longer by its old one', async () => {
  await fill(place.dir)
  expect(findRun(place.dir, 'trial-7').run).toBe(idOf(7))
  expect(files()).toHaveLength(1)
  await place.run(['rename', 'trial-7', 'renamed'])
  expect(findRun(place.dir, 'renamed').run).toBe(idOf(7))
  expect(() => findRun(place.dir, 'trial-7')).toThrow('no run')
})

it.each<[string, (bytes: Buffer) => Buffer]>([
  ['another kind of file', () => Buffer.from('not a database'.repeat(100))],
  ['cut off', (bytes) => bytes.subarray(0, bytes.length / 2)],
  [
    'one changed value',
    (bytes) => Buffer.from(bytes.toString('latin1').replaceAll('trial-7', 'trial-8'), 'latin1'),
  ],
  [
    'other tables',
    (bytes) => Buffer.from(bytes.toString('latin1').replaceAll('data BLOB', 'more BLOB'), 'latin1'),
  ],
])('replaces a damaged catalog: %s', async (_, damage) => {
  await fill(place.dir)
  await compare(place.dir)
  const [path] = files()
  fs.writeFileSync(path!, damage(fs.readFileSync(path!)))
  await compare(place.dir)
  expect(cachedRuns(place.dir)).toHaveLength(RUNS)
})

it('writes only a private file in the home directory, and none for a few runs', async () => {
  writeRun(place.dir, 0, [metricOf('loss', 1)])
  await settle(place.dir)
  await compare(place.dir)
  expect(files()).toEqual([])
  await fill(place.dir)
  const before = fs.readdirSync(place.dir, { recursive: true })
  await compare(place.dir)
  expect(fs.readdirSync(place.dir, { recursive: true })).toEqual(before)
  expect([folder(), ...files()].map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o700, 0o600])
  fs.chmodSync(folder(), 0o777)
  expect(cachedRuns(place.dir)).toEqual([])
})

it.runIf(process.getuid?.() === 0)('hides a cached run from a user who loses access to it', async () => {
  const [user, team] = [61_011, 61_010]
  const list = async (...groups: string[]): Promise<string> => {
    const become = ['/usr/bin/setpriv', '--reuid', `${user}`, '--regid', `${user}`, ...groups]
    return (await place.run([...become, process.execPath, place.cli, 'runs', '--filter', 'seed<2'])).stdout
  }
  await fill(place.dir)
  fs.chmodSync(place.root, 0o755)
  fs.chownSync(place.env['HOME']!, user, user)
  fs.chownSync(join(place.dir, idOf(1)), 0, team)
  fs.chmodSync(join(place.dir, idOf(1)), 0o750)
  await settle(place.dir)
  expect(await list('--groups', `${team}`)).toMatch(/trial-0[^]*trial-1/)
  expect(files()).toHaveLength(1)
  expect((await list('--clear-groups')).match(/trial-\d/g)).toEqual(['trial-0'])
  fs.chmodSync(join(place.dir, idOf(0)), 0o700)
  expect((await list('--groups', `${team}`)).match(/trial-\d/g)).toEqual(['trial-1'])
})

it('reads a run again after its permissions change', async () => {
  await fill(place.dir)
  const ledger = join(place.dir, idOf(1), 'ledger.sqlite')
  fs.writeFileSync(ledger, '')
  await settle(place.dir)
  await compare(place.dir)
  fs.chmodSync(join(place.dir, idOf(0)), 0o700)
  fs.chmodSync(ledger, 0o600)
  expect(cachedRuns(place.dir)).toEqual(Array.from({ length: RUNS - 2 }, (_, n) => idOf(n + 2)))
})

it('the dashboard and a filter read no run that a plain list has read', async () => {
  await fill(place.dir)
  expect((await place.run(['runs'])).code).toBe(0)
  expect(cachedRuns(place.dir)).toHaveLength(RUNS)
  const index = new RunIndex({
    dir: place.dir,
    list: (hints) => listRuns(place.dir, hints?.isKnown).map(({ run, dir }) => ({ id: run, dir })),
    read: () => expect.unreachable(),
    status: () => expect.unreachable(),
  })
  const { runs: lines } = await index.changes(0)
  expect(lines.map(({ verdict, metrics }) => `${verdict.is} ${metrics.length}`)).toEqual(
    Array(RUNS).fill('good 2'),
  )
  await compare(place.dir)
  expect(files()).toHaveLength(1)
})
