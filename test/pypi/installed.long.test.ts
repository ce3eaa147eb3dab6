/**
 * `pip install` of the repository's address and nothing else: a fresh environment, and on PATH neither Node
 * nor npm nor a compiler. What trainers log there is in the run, exactly, whoever starts them and whoever is
 * killed.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { freePort } from '../backend/servers.ts'
import { PYTHON, VENV_PYTHON } from '../python/kit.ts'
import { kill, Place, until, type Ended } from '../scenario/harness.ts'
import { CACHE } from '../setup/stamps.js'
import { ROOT, snapshot } from './kit.ts'

const RANKS = [0, 1, 2, 3]
/** Busy machines start four Pythons with torch in this time (ms); only what hangs takes longer. */
const START_MS_MAX = 120_000
const TRAINER = `
import os
import time

import rankzero

run = rankzero.init(project="installed")
step = 0
while step < 100 or not os.path.exists("stop"):
    run.log({"loss": run.rank + step / 1000}, step=step)
    step += 1
    time.sleep(0.002)
run.end()
with open("truth.%d" % run.rank, "w") as truth:
    truth.write(str(step))
`
const TORCHRUN = ['python', '-m', 'torch.distributed.run', '--nproc-per-node=4', 'train.py']

let home: string
let bin: string
let site: string
let place: Place

beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), 'rz-pypi-'))
  bin = join(home, 'venv/bin')
  const repository = join(home, 'repository')
  mkdirSync(repository)
  snapshot(repository)
  execFileSync(VENV_PYTHON, ['-m', 'venv', join(home, 'venv')])
  const env = { ...process.env, PIP_NO_INDEX: '1', PIP_FIND_LINKS: join(CACHE, 'pypi') }
  execFileSync(join(bin, 'pip'), ['install', `git+file://${repository}`], { env })
  const ask = 'import sysconfig; print(sysconfig.get_path("purelib"))'
  const siteOf = (python: string): string => execFileSync(python, ['-c', ask], { encoding: 'utf8' }).trim()
  site = siteOf(join(bin, 'python'))
  // For torchrun; it has neither our client nor our command.
  writeFileSync(join(site, 'torch.pth'), `${siteOf(VENV_PYTHON)}\n`)
  // What any machine has: the command writes the console of a run with it.
  mkdirSync(join(home, 'tools'))
  symlinkSync('/bin/cat', join(home, 'tools/cat'))
}, 900_000)
afterAll(() => rmSync(home, { recursive: true, force: true }))
afterEach(() => place.dispose())

function begin(): void {
  place = new Place({ PATH: `${bin}:${home}/tools`, OMP_NUM_THREADS: '1' })
  writeFileSync(join(place.root, 'train.py'), TRAINER)
}
const start = ([program = '', ...args]: string[], env = {}): ReturnType<Place['start']> =>
  place.start([join(bin, program), ...args], env)
const stop = (): void => writeFileSync(join(place.root, 'stop'), '')

async function rankzero(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await start(['rankzero', ...args]).ended
  expect([code, stderr]).toEqual([0, ''])
  return stdout
}

/** All ranks have logged, and the aggregator has it. */
const logs = (ranks: number): Promise<boolean> => until('all ranks log', START_MS_MAX, () =>
  place.picture()?.members.filter(({ admitted }) => admitted > 0).length === ranks)

async function expectExact({ code, stderr }: Ended, ranks = RANKS): Promise<void> {
  expect(code, stderr).toBe(0)
  await until('the end of the run', START_MS_MAX, () => place.picture()?.state === 'ended')
  expect(place.runs()).toHaveLength(1)
  const lines = (await rankzero('export', '--points', '--metric', 'loss')).trimEnd().split('\n')
  const points = lines.map((line) => JSON.parse(line) as { rank: number; step: number; value: number })
  for (const rank of ranks) {
    const steps = Number(readFileSync(join(place.root, `truth.${rank}`), 'utf8'))
    expect(points.filter((point) => point.rank === rank).map(({ step, value }) => [step, value]))
      .toEqual(Array.from({ length: steps }, (_, step) => [step, rank + step / 1000]))
  }
  expect(JSON.parse(await rankzero('audit', '--json'))).toMatchObject({ balanced: true, complete: true })
}

it('rankzero run, with the aggregator and the agent killed meanwhile', async () => {
  begin()
  const { ended } = start(['rankzero', 'run', '--nproc', '4', '--', 'python', 'train.py'])
  await logs(4)
  for (const kind of ['aggregator', 'agent'] as const) {
    const pid = await place.one(kind)
    kill(pid)
    await until(`another ${kind}`, START_MS_MAX, () => place.processes(kind).some((other) => other !== pid))
  }
  stop()
  await expectExact(await ended)
})

it.each([
  ['under rankzero run', ['rankzero', 'run', '--', ...TORCHRUN]],
  ['by itself', TORCHRUN],
])('torchrun %s', async (_, command) => {
  begin()
  const { ended } = start(command)
  await logs(4)
  stop()
  await expectExact(await ended)
})

it('a trainer that is started by itself, and by a Python that has no rankzero', async () => {
  begin()
  stop()
  await expectExact(await start(['python', 'train.py']).ended, [0])
  place.dispose()
  begin()
  stop()
  await expectExact(await start(['rankzero', 'run', '--', PYTHON, 'train.py']).ended, [0])
})

it('the C writer comes with it, also for a Python that has no rankzero', () => {
  const code = 'from rankzero._journal.native import writer, WHY_PURE; print(writer is not None, WHY_PURE)'
  const forOthers = { PYTHONPATH: join(site, 'rankzero_command/lib/python') }
  for (const [program, env] of [[join(bin, 'python'), {}], [PYTHON, forOthers]] as const) {
    expect(execFileSync(program, ['-B', '-c', code], { env, cwd: home, encoding: 'utf8' })).toBe('True \n')
  }
})

it('rankzero demo', async () => {
  begin()
  const { code, stdout, stderr } = await start(['rankzero', 'demo', '--nproc', '2']).ended
  expect(code, stderr).toBe(0)
  expect(stdout).toMatch(/status +finished, 2 ranks/)
  expect(JSON.parse(await rankzero('audit', '--json'))).toMatchObject({ balanced: true, complete: true })
})

it('a client of another version is told apart, and what it logs arrives', async () => {
  begin()
  stop()
  execFileSync('cp', ['-r', join(site, 'rankzero'), place.root])
  const init = join(place.root, 'rankzero/_base/version.py')
  writeFileSync(init, readFileSync(init, 'utf8').replace(/^__version__ = .*$/m, '__version__ = "99.1.0"'))
  const ended = await start(['rankzero', 'run', '--', 'python', 'train.py'], { PYTHONPATH: place.root }).ended
  expect(ended.stderr).toMatch(/the Python client is rankzero 99\.1\.0 .*, but the command is 0\./)
  await expectExact(ended, [0])
})

it('loads the libraries that only backends need', async () => {
  begin()
  const logins: string[] = []
  const server = createServer((request, response) => {
    logins.push(request.headers.authorization ?? '')
    response.writeHead(403).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const keys = join(place.root, 'keys.json')
  writeFileSync(keys, JSON.stringify({ Version: 1, AccessKeyId: 'from-process', SecretAccessKey: 'secret' }))
  writeFileSync(join(place.root, 'config'), `[default]\ncredential_process = cat ${keys}\n`)
  const { stdout } = await start(['rankzero', 'doctor', '--backend', 's3,kafka'], {
    RANKZERO_S3_URL: 's3://bucket', AWS_ENDPOINT_URL_S3: `http://${address}`,
    AWS_CONFIG_FILE: join(place.root, 'config'), RANKZERO_KAFKA_BROKERS: `127.0.0.1:${await freePort()}`,
  }).ended
  server.close()
  expect(logins[0], stdout).toContain('Credential=from-process/')
  expect(stdout).toMatch(/kafka.*(ECONNREFUSED|refused)/is)
})

it('the same files come from a checkout, with the licences of all that is in them', () => {
  const wheels = join(home, 'wheels')
  mkdirSync(wheels)
  const code = `from pypi.backend import build_wheel; build_wheel("${wheels}")`
  execFileSync(PYTHON, ['-B', '-c', code], { cwd: join(ROOT, 'native'), stdio: 'pipe' })
  const [wheel = ''] = readdirSync(wheels)
  expect(statSync(join(wheels, wheel)).size).toBeLessThan(6e6)
  const other = join(home, 'other')
  execFileSync(join(bin, 'pip'), ['install', '--no-deps', '--target', other, join(wheels, wheel)])
  const info = readdirSync(site).find((name) => /^rankzero-.*dist-info$/.test(name))!
  const files = ['rankzero', 'rankzero_command', `${info}/licenses`, `${info}/METADATA`]
  const digests = (root: string): Record<string, string> => Object.fromEntries(files
    .flatMap((name) => name.endsWith('METADATA') ? [name]
      : readdirSync(join(root, name), { recursive: true, encoding: 'utf8' }).map((path) => `${name}/${path}`))
    .filter((path) => /\.\w+$|LICENSE|METADATA/.test(path) && !path.endsWith('.pyc'))
    .map((path) => [path, createHash('sha256').update(readFileSync(join(root, path))).digest('hex')]))
  const installed = digests(site)
  expect(digests(other)).toEqual(installed)
  const licenses = Object.keys(installed).filter((path) => path.includes('/licenses/')).join(' ')
  for (const name of ['libsodium', 'zeromq', 'undici', 'zod', 'digits']) expect(licenses).toContain(name)
  expect(existsSync(join(site, 'rankzero_command/native/build/rankzero.node'))).toBe(true)
})
