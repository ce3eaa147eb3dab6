/** Run directories that are copied with rsync, rclone or cp, while their job runs and afterwards. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { rounds } from '../setup/tier.ts'
import { installVersity, S3Server } from '../trackers/s3-server.ts'
import { Place, random, SEED, sleep, until, type Ended } from './harness.ts'

beforeAll(installVersity)

const TRAIN = `import os, sys, time, rankzero
run = rankzero.init()
run.image("sample", [[0, 1], [1, 0]])
for step in range(int(sys.argv[1]), int(sys.argv[2])):
    run.log({"loss": step}, step=step)
    while step % 50 == 49 and not os.path.exists("after-%d" % step):
        time.sleep(0.02)
`

let place: Place
let copy: string
let s3: S3Server | undefined
beforeEach(() => {
  place = new Place()
  copy = join(place.root, 'copy')
})
afterEach(async () => {
  vi.restoreAllMocks()
  await s3?.kill()
  place.dispose()
})

const train = (dir: string, from: number, to: number, text = TRAIN): Promise<Ended> =>
  place.run(
    [
      'run',
      '--dir',
      dir,
      '--key',
      'k',
      '--resume',
      'allow',
      '--',
      PYTHON,
      script(place, text),
      `${from}`,
      `${to}`,
    ],
    envOf(place),
  )
const stored = (points: number): Promise<unknown> =>
  until(`${points} points`, 60_000, () => place.picture()?.books.merged === points)
const release = (step: number): void => writeFileSync(join(place.root, `after-${step}`), '')
const rsync = (...flags: string[]): unknown => execFileSync('rsync', ['-a', ...flags, `${place.dir}/`, copy])
const upTo = (length: number): number[] => Array.from({ length }, (_, step) => step)

async function exported(): Promise<{ steps: number[]; stderr: string }> {
  const { stdout, stderr } = await place.run(['export', '--dir', copy])
  const lines = stdout.split('\n').filter(Boolean)
  return { steps: lines.map((line) => (JSON.parse(line) as { value: number }).value), stderr }
}

/** Starts a dashboard of the copy; the function returns the length of its chart. */
async function dashboard(): Promise<() => Promise<number>> {
  const ui = place.start(['ui', '--dir', copy, '--no-token', '--host', '127.0.0.1', '--port', '0'])
  const [url] = await until('the dashboard', 60_000, () => /http:\/\/[^/\s]+/.exec(ui.stdout() + ui.stderr()))
  return async () => {
    const answer = await fetch(`${url}/api/series?run=${place.runs()[0]}&metric=loss`)
    const body = Buffer.from(await answer.arrayBuffer())
    const head = JSON.parse(body.toString('utf8', 4, 4 + body.readUInt32LE())) as {
      series: { length: number }[]
    }
    return head.series[0]!.length
  }
}

async function rclone(): Promise<() => void> {
  s3 = await new S3Server(place.root).start()
  await s3.bucket('runs')
  const env = {
    ...s3.env,
    PATH: process.env['PATH'],
    HOME: place.root,
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_ENDPOINT: s3.url,
    RCLONE_S3_ENV_AUTH: 'true',
  }
  const copyWith = (...args: string[]): unknown =>
    execFileSync('rclone', ['copy', '-q', ...args], { env, timeout: 60_000 })
  return () => {
    copyWith('--local-no-check-updated', '--ignore-checksum', place.dir, ':s3:runs')
    copyWith(':s3:runs', copy)
  }
}

it.each<[string, () => Promise<() => unknown>]>([
  ['rsync', () => Promise.resolve(() => rsync())],
  ['rsync --delete', () => Promise.resolve(() => rsync('--delete'))],
  ['cp', () => Promise.resolve(() => execFileSync('cp', ['-a', `${place.dir}/.`, copy]))],
  ['rclone through S3', rclone],
])('a live run is watched through %s, and resumed from its last copy', async (_, prepare) => {
  const refresh = await prepare()
  const job = train(place.dir, 0, 120)
  await stored(50)
  refresh()
  const chart = await dashboard()
  await vi.waitFor(async () => expect(await chart()).toBe(50), { timeout: 30_000 })
  release(49)
  await stored(100)
  refresh()
  await vi.waitFor(async () => expect(await chart()).toBe(100), { timeout: 30_000 })
  release(99)
  await job
  await until('the exit of the aggregator', 60_000, () => place.processes('aggregator').length === 0)
  refresh()
  await vi.waitFor(async () => expect(await chart()).toBe(120), { timeout: 30_000 })
  expect(await exported()).toEqual({ steps: upTo(120), stderr: '' })
  expect((await train(copy, 120, 130)).code).toBe(0)
  expect(await exported()).toEqual({ steps: upTo(130), stderr: '' })
  await vi.waitFor(async () => expect(await chart()).toBe(130), { timeout: 30_000 })
})

it('a copy whose ledger is behind its status is reported by every reader, and not written', async () => {
  const job = train(place.dir, 0, 60)
  await stored(50)
  rsync()
  release(49)
  await job
  rsync('--exclude=ledger.sqlite*')
  const ledger = (): Buffer[] =>
    ['', '-wal'].map((suffix) => readFileSync(join(copy, place.runs()[0]!, `ledger.sqlite${suffix}`)))
  const before = ledger()
  const incomplete = expect.stringContaining('is an incomplete copy') as string
  expect(await exported()).toEqual({ steps: upTo(50), stderr: incomplete })
  for (const command of ['status', 'runs', 'audit', 'console']) {
    expect((await place.run([command, '--dir', copy])).stderr, command).toEqual(incomplete)
  }
  const python = await place.run(
    [PYTHON, '-c', `import rankzero; rankzero.read(dir="${copy}")`],
    envOf(place),
  )
  expect(python.stderr).toEqual(incomplete)
  expect(await train(copy, 60, 70)).toMatchObject({ code: 3, stderr: incomplete })
  expect((await place.run(['sync', '--dir', copy])).code).toBe(4)
  expect(ledger()).toEqual(before)
  rsync()
  expect((await train(copy, 60, 70)).code).toBe(0)
  expect(await exported()).toEqual({ steps: upTo(70), stderr: '' })
}, 180_000)

it('a run that is copied alone says how to get its media', async () => {
  await train(place.dir, 0, 3)
  cpSync(join(place.dir, place.runs()[0]!), join(copy, 'run'), { recursive: true })
  const status = async (): Promise<string> => (await place.run(['status', '--dir', copy])).stdout
  const [, command] = /lacks 1 media or asset file; to get them, run: (rsync .*)/.exec(await status())!
  execFileSync('sh', ['-c', command!.replace(/ \S+:/, ' ')])
  expect(await status()).not.toContain('lacks')
}, 120_000)

const ENDLESS = `import os, time, rankzero
run = rankzero.init()
step = 0
while not os.path.exists("stop"):
    run.log({"loss": step, **{"m%d" % i: step * i + 0.1 for i in range(200)}}, step=step)
    step += 1
    time.sleep(0.005)
`

// Each round copies the whole run while it grows, so more rounds take more jobs, not a longer one.
const SEEDS = upTo(rounds(7)).map((i) => SEED + i)

it.each(SEEDS)('files copied in random order and time give a prefix or an error (seed %i)', async (seed) => {
  const next = random(seed)
  const job = train(place.dir, 0, 0, ENDLESS)
  await until('the first points', 60_000, () => Boolean(place.picture()?.books.admitted))
  const warnings = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const counts = { rounds: 60, read: 0 }
  for (let round = 0; round < counts.rounds; round++) {
    if (round === counts.rounds - 10) place.stop()
    if (next() < 0.1) rmSync(copy, { recursive: true, force: true })
    const files = readdirSync(place.dir, { recursive: true, withFileTypes: true }).filter((one) =>
      one.isFile(),
    )
    const chosen = files.map((file) => ({ file, order: next() })).filter(() => next() < 0.8)
    for (const { file } of chosen.sort((a, b) => a.order - b.order)) {
      const from = join(file.parentPath, file.name)
      const to = from.replace(place.dir, copy)
      mkdirSync(dirname(to), { recursive: true })
      // Node's own copy never returns if the file shrinks meanwhile, as a WAL does.
      const bytes = await readFile(from).catch(() => null)
      if (bytes !== null) writeFileSync(to, bytes)
      await sleep(20 * next())
    }
    try {
      const values = [...read('latest', { dir: copy }).rows('loss')].map(({ value }) => value)
      expect(values).toEqual(upTo(values.length))
      counts.read++
    } catch (error) {
      expect(error).toMatchObject({ name: 'RankzeroError' })
    }
  }
  await job
  expect(counts.read).toBeGreaterThan(counts.rounds / 2)
  expect(warnings.mock.calls.join()).not.toContain('damaged')
  rsync()
  expect((await exported()).stderr).toBe('')
})
