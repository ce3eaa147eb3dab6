/** Builds a release, and has it write and read its fixture. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, hostname, tmpdir, userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { unpack, type Head } from '../../lib/ledger/bucket-head.ts'
import { until } from '../scenario/harness.ts'
import { ROOT } from '../setup/tiers.js'
import { S3Proxy } from '../trackers/s3-proxy.ts'
import { S3Server } from '../trackers/s3-server.ts'
import { openBrowser } from '../ui/browser.ts'
import { FakeWandb } from '../wandb/server.js'
import { foreignPathsIn, textsIn } from './texts.ts'
import { openDashboard, outlineOf } from './dashboard.ts'
import {
  releases,
  type Expected,
  type Outputs,
  type Recorded,
  type Release,
  type WandbRun,
} from './releases.ts'
import { BUCKET, filesIn, job, Sandbox, type Env } from './sandbox.ts'

/** Only the packages are this checkout's. */
const BUILD = `
git -C "$1" archive "$2" lib native package.json rolldown.config.js tsconfig.json | tar -x
mkdir node_modules
ln -s "$1"/node_modules/* node_modules
node native/build.js
"$1/node_modules/.bin/rolldown" -c > /dev/null`

const WAIT_MS = 180_000

async function record(commit: string): Promise<void> {
  const release = releases.find((one) => one.commit === commit)
  assert(release, `${commit} is not a known release; add it to releases.ts`)
  const work = mkdtempSync(join(tmpdir(), 'rz-record-'))
  const [build, fixture] = [join(work, 'build'), join(work, 'fixture')]
  const sandbox = new Sandbox(build)
  const server = new S3Server(work, 'minio')
  try {
    for (const dir of [build, fixture]) mkdirSync(dir)
    execFileSync('sh', ['-ec', BUILD, 'sh', ROOT, commit], { cwd: build, stdio: 'inherit' })
    for (const name of ['train.py', 'epochs.py', 'labels.py']) {
      copyFileSync(join(import.meta.dirname, name), sandbox.path(name))
    }
    const recorder = new Recorder(release, sandbox, fixture)
    const expected = await recorder.directory()
    if (release.since('W&B position 1')) expected.wandb = await recorder.wandb()
    if (release.since('bucket 1')) expected.bucket = await recorder.bucket(await server.start())
    writeFileSync(join(fixture, 'expected.json'), JSON.stringify(expected))
    assertNeutral(fixture)
    const options = ['--sort=name', '--numeric-owner', '--sparse', '--exclude=*.token', '--exclude=*.secret']
    execFileSync('tar', ['-cJf', release.fixture, ...options, '.'], { cwd: fixture })
  } finally {
    await sandbox.dispose()
    await server.kill()
    rmSync(work, { recursive: true })
  }
}

function assertNeutral(fixture: string): void {
  const texts = textsIn(fixture)
  assert.deepEqual(foreignPathsIn(texts), [])
  // Delimited, because a short name occurs in binary data by chance.
  const names = [hostname(), userInfo().username].flatMap((name) => [`"${name}"`, ` ${name} `])
  for (const [file, text] of texts) {
    // W&B's metadata has a key `root`, which is no user name.
    const values = file.endsWith('/wandb-metadata.json') ? text.replace('"root":', '') : text
    for (const word of [ROOT, homedir(), `${userInfo().username}@`, ...names]) {
      assert(!values.includes(word), `${file} contains ${word}`)
    }
  }
}

class Recorder {
  readonly #release: Release
  readonly #sandbox: Sandbox
  readonly #fixture: string

  constructor(release: Release, sandbox: Sandbox, fixture: string) {
    this.#release = release
    this.#sandbox = sandbox
    this.#fixture = fixture
  }

  async directory(): Promise<Expected> {
    const sandbox = this.#sandbox
    const run = await this.#train('state')
    if (this.#release.since('stops')) await sandbox.run(job('--key stopped', 'stopped'))
    if (this.#release.since('Comet passes')) {
      await sandbox.run('run --key epochs --take comet -- python3 epochs.py')
    }
    if (this.#release.since('Comet labels')) {
      // In a directory of its own, because `sync --all` would try to upload it.
      await sandbox.run('run --dir offline --take comet --backend comet --offline -- python3 labels.py')
    }
    const dashboard = this.#release.since('saved views') && { dashboard: await this.#arrange() }
    const interrupted = sandbox.start(job('--key interrupted', 'interrupted'))
    await until('undelivered data', WAIT_MS, () => interrupted.stdout().includes('ready to be killed'))
    await sandbox.kill()
    this.#keep(/^(runs|offline|shm|home|train\.py|state-.*)$/)
    const stored = await this.#read([
      ...this.#commandsFor(run),
      ...(this.#release.since('stops') ? ['status stopped --json'] : []),
      ...(this.#release.since('Comet passes') ? ['status epochs --json', 'export epochs --points'] : []),
      ...(this.#release.since('Comet labels') ? ['export latest --dir offline --json'] : []),
    ])
    await sandbox.run('sync --all')
    const synced = await this.#read(['export latest --points', 'audit latest --json'])
    return { directory: { run, stored, synced }, ...dashboard }
  }

  async bucket(server: S3Server): Promise<Recorded> {
    const sandbox = this.#sandbox
    const bucket = await server.bucket(BUCKET)
    const run = await this.#train('bucket-state', sandbox.machine('trainer', server.env))
    if (this.#release.since('inboxes')) await this.#leavePending(server, run)
    for await (const { key } of bucket.list('')) {
      const [path, object] = [join(this.#fixture, 'bucket', key), await bucket.get(key, 2 ** 30)]
      assert(object)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, object.bytes)
    }
    // Their data must come from the bucket.
    for (const name of ['trainer', 'evaluator']) {
      rmSync(sandbox.path('machines', name), { recursive: true, force: true })
    }
    this.#keep(/^(machines|bucket-state-.*)$/)
    const reader = sandbox.machine('reader', server.env)
    const stored = await this.#read(this.#commandsFor(run), reader)
    await sandbox.run(`sync ${run}`, reader)
    return { run, stored, synced: await this.#read([`export ${run} --points`], reader) }
  }

  /** Leaves a run of which W&B has confirmed some steps, stored more unconfirmed, and lacks the rest. */
  async wandb(): Promise<WandbRun> {
    const sandbox = this.#sandbox
    const server = await FakeWandb.start()
    const waitForSteps = async (marker: string, isStored: boolean): Promise<void> => {
      const count = (): number => server.runs[0]?.history.length ?? 0
      const before = count()
      await until(`${marker} steps in W&B`, WAIT_MS, () => count() > before)
      server.fault = () => ({ status: 503, isStored })
      writeFileSync(sandbox.path(marker), '')
    }
    try {
      const flags = '--dir tracked --key main --nproc 2 --backend wandb --exit-timeout 5'
      const { ended } = sandbox.start(job(flags, 'outage'), server.env)
      await waitForSteps('confirmed', true)
      await waitForSteps('unconfirmed', false)
      const { code, stderr } = await ended
      assert.equal(code, 0, stderr)
      this.#keep(/^tracked$/)
      const { project, name, facts, lines } = server.run
      return { project, name, facts, lines }
    } finally {
      server.close()
    }
  }

  /** A run of two ranks that was resumed from a checkpoint and then edited. Resolves to its ID. */
  async #train(state: string, env?: Env): Promise<string> {
    const sandbox = this.#sandbox
    const launch = async (flags: string, task: string): Promise<void> => {
      await sandbox.run(job(`--nproc 2 --exit-timeout 120 ${flags}`, task), env)
      // In the first release, a short job can end before its agent has started.
      if (filesIn(sandbox.path('shm')).some((file) => file.endsWith('.jnl'))) await sandbox.run('sync', env)
    }
    await launch('--key main --name first', `first ${state}`)
    const [status] = await sandbox.json<{ run: string }>('status --json', env)
    assert(status)
    await launch(`--resume ${status.run}`, `resume ${state} 2 10`)
    if (this.#release.since('artifact registry 1') && env === undefined) {
      await sandbox.run('artifacts tag net:best stage=reviewed')
    }
    if (this.#release.since('run edits')) {
      for (const edit of ['rename % renamed', 'tag % added', 'tag % --remove draft', 'note % edited']) {
        await sandbox.run(edit.replace('%', status.run), env)
      }
    }
    return status.run
  }

  /** Leaves a version that has a number but lacks its file, and an inbox that is not merged. */
  async #leavePending(server: S3Server, run: string): Promise<void> {
    const sandbox = this.#sandbox
    const proxy = await new S3Proxy().listen(server.url)
    const env = { ...server.env, AWS_ENDPOINT_URL_S3: proxy.url }
    try {
      const digest = createHash('sha256').update('weights 4').digest('hex')
      proxy.answer = ({ line }) => (line.startsWith('PUT') && line.includes(digest) ? 503 : null)
      await sandbox.run(job('--key upload', 'upload'), sandbox.machine('uploader', env))
      // A guest opens the head only to merge its inbox.
      let isMerging = false
      proxy.before = ({ line, body }) =>
        (isMerging ||= /^PUT .*\.heads\//.test(line) && unpack<Head>(body)?.header.isOpen === true)
      sandbox.start(job(`--resume ${run} --role eval`, 'evaluate'), sandbox.machine('evaluator', env))
      await until('the merge of the inbox', WAIT_MS, () => isMerging)
      await sandbox.kill()
    } finally {
      proxy.close()
    }
  }

  /** Saves a view, and then changes the viewer's own layout. The page defines both formats. */
  async #arrange(): Promise<Record<string, string[]>> {
    const browser = await openBrowser()
    try {
      const page = await openDashboard(browser, this.#sandbox)
      const press = (name: string | RegExp): Promise<void> =>
        page.getByRole('button', { name }).first().click()
      const pin = async (metric: string): Promise<void> => {
        const isStored = page.waitForResponse((response) => {
          return (
            response.url().includes('set-viewer') && String(response.request().postData()).includes(metric)
          )
        })
        await page.locator('.chart', { hasText: metric }).first().hover()
        await press(`Pin ${metric}`)
        await isStored
      }
      if (this.#release.since('project workspaces')) {
        await press(/^Layout/)
        await press('Add section')
        await page.getByLabel('Section title').fill('Results')
        await page.getByLabel('Section text').fill('The second launch is better.')
        await press('Done')
      }
      await pin('train/tokens')
      const saved = await outlineOf(page)
      await press(/^Saved views/)
      await press('Save view…')
      await page.getByRole('dialog').getByLabel('Name').fill('weekly')
      await page.keyboard.press('Enter')
      await page.getByRole('dialog').waitFor({ state: 'detached' })
      await page.goto(new URL('/', page.url()).href)
      await pin('edge')
      return { '#/': await outlineOf(page), '#/?view=weekly': saved }
    } finally {
      await browser.close()
      await this.#sandbox.kill()
    }
  }

  #commandsFor(run: string): string[] {
    const reports = ['export', 'status', 'audit', 'console'].map((command) => `${command} ${run} --json`)
    const later = [`export ${run} --histograms`, 'artifacts list net --json']
    return [
      ...reports,
      `export ${run} --points`,
      ...(this.#release.since('artifact registry 1') ? later : []),
    ]
  }

  async #read(commands: string[], env?: Env): Promise<Outputs> {
    const outputs: Outputs = {}
    for (const command of commands) outputs[command] = await this.#sandbox.json(command, env)
    return outputs
  }

  #keep(names: RegExp): void {
    const cwd = this.#sandbox.root
    const kept = readdirSync(cwd).filter((name) => names.test(name))
    execFileSync('cp', ['-a', '--sparse=always', ...kept, this.#fixture], { cwd })
  }
}

for (const commit of process.argv.slice(2)) await record(commit)
