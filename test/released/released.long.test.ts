/** Data that an earlier release has stored opens whole in this one. See README.md. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { blobOf } from '../../lib/artifact/oci/manifests.ts'
import { metricsOf } from '../../lib/backend/comet/core-values.ts'
import { MANIFEST_FILE, MANIFEST_FORMAT, type Manifest } from '../../lib/derived/manifest.ts'
import { SEGMENTS } from '../../lib/derived/segment-schema.ts'
import { historyOf } from '../../lib/query/history.ts'
import { openToRead } from '../../lib/query/index.ts'
import { readCometPoints } from '../../lib/query/streams/comet-point-reader.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { rowTablesOf } from '../../lib/query/tables/tables.ts'
import type { Row } from '../../lib/record/row.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { STATE_FORMAT } from '../../lib/state/snapshot/format.ts'
import { decodeTable, linesOf, range } from '../bucket/kit.ts'
import { currentTier, ROOT } from '../setup/tiers.js'
import { S3Server } from '../trackers/s3-server.ts'
import { openBrowser } from '../ui/browser.ts'
import { chartOf } from '../wandb/curves.ts'
import { FakeRun, FakeWandb } from '../wandb/server.js'
import { openDashboard, outlineOf } from './dashboard.ts'
import { formatsIn } from './formats.ts'
import {
  releases,
  type Expected,
  type Format,
  type Outputs,
  type Recorded,
  type Release,
} from './releases.ts'
import { BUCKET, filesIn, job, Sandbox, type Env } from './sandbox.ts'
import { foreignPathsIn, textsIn } from './texts.ts'

const ASSET = 'an asset'
/** The merged `loss` that train.py logs before its checkpoint. */
const CHECKPOINT_LOSS = [100.5, 101.5, 102.5, 103.5, 104.5, 105.5]
/** The steps that the task `outage` of train.py logs. */
const OUTAGE_STEPS = 12
const LIST_VERSIONS = 'artifacts list net --json'

function unpack({ fixture }: Release): Expected & { sandbox: Sandbox } {
  const sandbox = new Sandbox(ROOT)
  onTestFinished(() => sandbox.dispose())
  execFileSync('tar', ['-xf', fixture], { cwd: sandbox.root })
  return { sandbox, ...(JSON.parse(readFileSync(sandbox.path('expected.json'), 'utf8')) as Expected) }
}

/** Objects may have new keys. Everything else must be equal, including the length of each array. */
async function expectOutputs(sandbox: Sandbox, outputs: Outputs, env?: Env): Promise<void> {
  for (const [command, lines] of Object.entries(outputs)) {
    expect(lines, command).not.toEqual([])
    expect.soft(await sandbox.json(command, env), command).toMatchObject(lines)
  }
}

const rowsOf = ({ run, stored }: Recorded): Row[] => stored[`export ${run} --json`] as Row[]

const lossOf = (rows: readonly unknown[] = []): unknown[] =>
  (rows as Row[]).filter(({ metric }) => metric === 'loss').map(({ value }) => value)

function expectFiles(runs: string, ...texts: string[]): void {
  for (const text of texts)
    expect(String(blobOf(runs, createHash('sha256').update(text).digest('hex')))).toBe(text)
}

async function weightsOf(sandbox: Sandbox, alias: string, env?: Env): Promise<string> {
  await sandbox.run(`artifacts get net:${alias} --out ${alias}`, env)
  return readFileSync(sandbox.path(alias, 'weights.bin'), 'utf8')
}

/** This launch ends before the stored one did, so only a rewind removes steps 8 and 9. */
async function expectResume(sandbox: Sandbox, recorded: Recorded, state: string, env?: Env): Promise<Row[]> {
  await sandbox.run(job('--nproc 2 --exit-timeout 120 --key main --resume must', `resume ${state} 3 8`), env)
  const rows = await sandbox.json<Row>(`export ${recorded.run}`, env)
  expect(lossOf(rows)).toEqual([...CHECKPOINT_LOSS, 306.5, 307.5])
  const isKept = ({ step, role }: Row): boolean => step <= 5 && role !== 'eval'
  expect(rows.filter(isKept)).toMatchObject(rowsOf(recorded).filter(isKept))
  return rows
}

interface DerivedKinds {
  snapshots: boolean
  segments: boolean
}

/** Which derived files have this release's format, and so must be reused. */
function currentDerived(dir: string): DerivedKinds {
  const path = join(dir, MANIFEST_FILE)
  const manifest = existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Manifest) : null
  const sections = manifest?.format === MANIFEST_FORMAT ? manifest.sections : {}
  return {
    snapshots: sections['snapshots']?.version === STATE_FORMAT,
    segments: sections['segments']?.version === SEGMENTS.version,
  }
}

/** Which of them a reader uses. It would hide unreadable ones by replaying the ledger. */
function usedDerived(dir: string): DerivedKinds {
  const ledger = openToRead(dir)
  const entries = ledger.entries.bind(ledger)
  let batches = 0
  vi.spyOn(ledger, 'entries').mockImplementation(function* (...args) {
    for (const entry of entries(...args)) {
      if (entry.type === 'batch') batches++
      yield entry
    }
  })
  try {
    const history = historyOf(ledger)
    const replayed = batches
    expect([...rowTablesOf(ledger, history, {})]).not.toEqual([])
    return { snapshots: replayed === 0, segments: batches === replayed }
  } finally {
    ledger.close()
  }
}

async function expectRowTable(dir: string, rows: readonly Row[]): Promise<void> {
  const files = readdirSync(join(dir, 'rows')).map((name) => readFileSync(join(dir, 'rows', name)))
  const table = (await Promise.all(files.map(decodeTable))).flat()
  expect(linesOf(table)).toEqual(linesOf(rows.map((row) => ({ ...row, role: row.role ?? 'default' }))))
}

function lossSentToComet(dir: string): object[] {
  const ledger = openToRead(dir)
  onTestFinished(() => ledger.close())
  const sent = []
  for (const row of readRows(ledger, 1, false, undefined, undefined, true)) {
    if (row === 'idle') break
    if (row !== 'busy' && row.row.metric.endsWith('loss')) sent.push(...metricsOf(row, 'none'))
  }
  return sent
}

/** The releases that introduced these formats. The full tier adds all later ones. */
const releasesWith = (...wanted: Format[]): Release[] =>
  releases.filter(({ formats, since }) =>
    wanted.some((one) => (currentTier() === 'full' ? since(one) : formats.includes(one))),
  )

it.each(releases)('the fixture of $commit has its formats, and no path of a real machine', (release) => {
  const { root } = unpack(release).sandbox
  expect([...formatsIn(root)]).toEqual(expect.arrayContaining([...release.formats]))
  expect(foreignPathsIn(textsIn(root))).toEqual([])
})

describe('a runs directory', () => {
  it.each(releases)('of $commit reads as before', async (release) => {
    const { sandbox, directory } = unpack(release)
    const dir = sandbox.path('runs', directory.run)
    expect(lossOf(rowsOf(directory)).slice(0, 10)).toEqual([...CHECKPOINT_LOSS, 206.5, 207.5, 208.5, 209.5])
    expect(usedDerived(dir)).toEqual(currentDerived(dir))
    await expectOutputs(sandbox, directory.stored)
    expectFiles(sandbox.path('runs'), ASSET)
    if (release.since('row tables')) await expectRowTable(dir, rowsOf(directory))
  })

  it.each(releasesWith('journal 1', 'wire 1', 'Parquet segments', 'standby journals'))(
    'of $commit gets its undelivered data and current derived files from sync',
    async (release) => {
      const { sandbox, directory } = unpack(release)
      const dir = sandbox.path('runs', directory.run)
      await sandbox.run('sync --all')
      expect(lossOf(directory.synced['export latest --points'])).toEqual(range(9).map((step) => 100 + step))
      await expectOutputs(sandbox, directory.synced)
      if (release.formats.includes('standby journals')) {
        expect(await sandbox.json('export latest --metric baseline')).toMatchObject([
          { step: 8, value: 0.25 },
        ])
      }
      expect(filesIn(sandbox.root).filter((file) => /\.(jnl|spool)$/.test(file))).toEqual([])
      expect(usedDerived(dir)).toEqual({ snapshots: true, segments: true })
      await expectRowTable(dir, rowsOf(directory))
    },
  )

  it.each(releasesWith('stops', 'Comet passes'))(
    'of $commit has its stop and every epoch in its ledgers',
    async (release) => {
      const { sandbox, directory } = unpack(release)
      const dirOf = (key: string): string => {
        const [status] = directory.stored[`status ${key} --json`] as RunStatus[]
        assert(status)
        return sandbox.path('runs', status.run)
      }
      // Without these files, the status comes from the ledger.
      for (const name of ['status.json', 'derived']) rmSync(join(dirOf('stopped'), name), { recursive: true })
      expect(await sandbox.json('status stopped --json')).toMatchObject([{ requestedStop: { step: 2 } }])
      expect(lossSentToComet(dirOf('epochs'))).toMatchObject([
        { step: 0, epoch: 0, metricValue: 0 },
        { step: 1, epoch: 0, metricValue: 1 },
        { step: 0, epoch: 1, metricValue: 10 },
        { step: 1, epoch: 1, metricValue: 11 },
      ])
    },
  )

  it.each(releasesWith('Comet labels'))('of $commit keeps its names and steps for Comet', (release) => {
    const { sandbox } = unpack(release)
    const run = readdirSync(sandbox.path('offline')).find((name) => /^\d/.test(name))
    assert(run)
    const dir = sandbox.path('offline', run)
    expect(lossSentToComet(dir)).toMatchObject([
      { metricName: 'loss', context: 'train', step: 20, epoch: 0, metricValue: 1 },
      { metricName: 'loss', context: 'train', step: 20, epoch: 0, metricValue: 2 },
      { metricName: 'loss', context: 'validate', step: 20, epoch: 1, metricValue: 3 },
    ])
    const ledger = openToRead(dir)
    onTestFinished(() => ledger.close())
    const points = readCometPoints(ledger, 1)
    let first = points.next().value
    while (first === 'busy') first = points.next().value
    expect(first).toMatchObject({ name: 'process duration', label: { step: 20, epoch: 1 } })
  })

  it.each(releasesWith('artifact registry 1'))(
    'of $commit keeps its versions in a migration',
    async (release) => {
      const { sandbox, directory } = unpack(release)
      await sandbox.run('artifacts tag net:2 written=again')
      expect([...formatsIn(sandbox.root)]).not.toContain('artifact registry 1')
      expect(await sandbox.json(LIST_VERSIONS)).toMatchObject(directory.stored[LIST_VERSIONS] ?? [])
    },
  )

  it.each(releasesWith('ledger 2', 'artifact registry 1', 'checkpoint states', 'call results'))(
    'of $commit resumes, and keeps its artifacts',
    async (release) => {
      const { sandbox, directory } = unpack(release)
      await expectRowTable(
        sandbox.path('runs', directory.run),
        await expectResume(sandbox, directory, 'state'),
      )
      if (!release.since('artifact registry 1')) return
      const [first, second] = directory.stored[LIST_VERSIONS] as object[]
      // Registry 1 stored the run's newest values. A resume corrects them to those of each version's step.
      const corrected = [
        { ...first, metrics: { loss: 101.5, 'train/tokens': 0.5 } },
        { ...second, metrics: { loss: 102.5, 'train/tokens': 0.4, edge: 5e-324 } },
      ]
      const kept = release.since('artifact registry 2') ? [first, second] : corrected
      await expectOutputs(sandbox, { [LIST_VERSIONS]: [...kept, { version: 3, step: 3 }] })
      expect(await weightsOf(sandbox, 'best')).toBe('weights 1')
    },
  )
})

/** Starts a W&B server with the lines that the release has sent. */
async function serveWandb(release: Release): Promise<{ sandbox: Sandbox; stored: FakeRun; env: Env }> {
  const { sandbox, wandb } = unpack(release)
  assert(wandb)
  const server = await FakeWandb.start()
  onTestFinished(() => server.close())
  const stored = Object.assign(new FakeRun(wandb.project, wandb.name), wandb)
  server.runs.push(stored)
  expect(stored.history.length).toBeGreaterThan(0)
  expect(stored.history.length).toBeLessThan(OUTAGE_STEPS)
  return { sandbox, stored, env: { ...server.env, RANKZERO_DIR: '/srv/tracked' } }
}

async function expectDelivered(sandbox: Sandbox, stored: FakeRun, env: Env): Promise<void> {
  expect(stored).toMatchObject({ violations: [], exitcode: 0 })
  expect(await sandbox.json('audit main --json', env)).toMatchObject([{ balanced: true, complete: true }])
}

describe.each(releasesWith('W&B position 1'))('a run that $commit has sent to W&B in part', (release) => {
  const RESUME = '--nproc 2 --exit-timeout 120 --key main --resume must --backend wandb'
  const logged = (steps: number): object[] =>
    range(steps).map((step) => ({ _step: step, loss: 100.5 + step }))

  it('gets each remaining step once from sync', async () => {
    const { sandbox, stored, env } = await serveWandb(release)
    await sandbox.run('sync main', env)
    expect(stored.history).toMatchObject(logged(OUTAGE_STEPS))
    await expectDelivered(sandbox, stored, env)
  })

  it('gets each remaining and new step once from a resume', async () => {
    const { sandbox, stored, env } = await serveWandb(release)
    const call = `run.log({"loss": ${100 + OUTAGE_STEPS} + run.rank}, step=${OUTAGE_STEPS})`
    writeFileSync(sandbox.path('next.py'), `import rankzero\nrun = rankzero.init()\n${call}\nrun.end()\n`)
    await sandbox.run(`run ${RESUME} -- python3 next.py`, env)
    expect(stored.history).toMatchObject(logged(OUTAGE_STEPS + 1))
    await expectDelivered(sandbox, stored, env)
  })

  it('has every step on its chart after a rewind', async () => {
    const { sandbox, stored, env } = await serveWandb(release)
    await sandbox.run(job(RESUME, 'resume no-state 2 14'), env)
    const retrained = range(14)
      .map((step) => 200.5 + step)
      .slice(CHECKPOINT_LOSS.length)
    expect(chartOf(stored, 'loss')).toEqual(Object.fromEntries([...CHECKPOINT_LOSS, ...retrained].entries()))
    // Retrained steps need an x axis that the release's lines lack, so the history is sent once more.
    const first = range(OUTAGE_STEPS).map((step) => 100.5 + step)
    expect(stored.history.map(({ loss }) => loss).filter((loss) => loss < 200)).toEqual([...first, ...first])
    await expectDelivered(sandbox, stored, env)
  })
})

async function serveBucket(
  release: Release,
): Promise<{ sandbox: Sandbox; bucket: Recorded; machine: (name: string) => Env }> {
  const { sandbox, bucket } = unpack(release)
  assert(bucket)
  const server = new S3Server(sandbox.root, 'minio')
  onTestFinished(() => server.kill())
  const store = await (await server.start()).bucket(BUCKET)
  for (const key of filesIn(sandbox.path('bucket'))) {
    await store.put(key, readFileSync(sandbox.path('bucket', key)))
  }
  return { sandbox, bucket, machine: (name) => sandbox.machine(name, server.env) }
}

describe('a bucket', () => {
  it.each(releasesWith('bucket 1'))('of $commit reads as before, and resumes', async (release) => {
    const { sandbox, bucket, machine } = await serveBucket(release)
    await expectOutputs(sandbox, bucket.stored, machine('reader'))
    await expectResume(sandbox, bucket, 'bucket-state', machine('trainer'))
    await sandbox.run(`copy ${bucket.run} copied`, machine('reader'))
    expectFiles(sandbox.path('copied'), ASSET, 'weights 1', 'weights 2', 'weights 3')
  })

  it.each(releasesWith('inboxes', 'bucket reservations'))(
    'of $commit completes what was pending',
    async (release) => {
      const { sandbox, bucket, machine } = await serveBucket(release)
      const reader = machine('reader')
      await sandbox.run(`sync ${bucket.run}`, reader)
      expect(Object.values(bucket.synced).flat()).toContainEqual(expect.objectContaining({ role: 'eval' }))
      await expectOutputs(sandbox, bucket.synced, reader)

      // This job's version is published first, and must not take the reserved number.
      await expectResume(sandbox, bucket, 'bucket-state', machine('trainer'))
      await sandbox.run('sync upload', machine('uploader'))
      const added = [
        { version: 3, aliases: ['late'] },
        { version: 4, step: 3 },
      ]
      const kept = bucket.stored[LIST_VERSIONS] as object[]
      await expectOutputs(sandbox, { [LIST_VERSIONS]: [...kept, ...added] }, reader)
      expect(await weightsOf(sandbox, 'late', reader)).toBe('weights 4')
    },
  )
})

let browser: Browser | undefined
afterAll(() => browser?.close())

it.each(releasesWith('saved views', 'project workspaces'))(
  'the dashboard shows the layout and the saved view of $commit',
  async (release) => {
    const { sandbox, dashboard } = unpack(release)
    assert(dashboard)
    const page = await openDashboard((browser ??= await openBrowser()), sandbox)
    onTestFinished(() => page.close())
    for (const [link, outline] of Object.entries(dashboard)) {
      await page.goto(new URL(link, page.url()).href)
      await expect.poll(() => outlineOf(page), { message: link }).toEqual(outline)
    }
  },
)
