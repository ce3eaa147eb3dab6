/** Everyday accidents: none leaves something half done without a message. */
import { cpSync, existsSync, lstatSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { FaultyProxy } from '../backend/faulty-proxy.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place, until } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const training = (accident: string, seconds: number): string[] => [
  PYTHON,
  script(
    place,
    `
import os, shutil, time, rankzero
run = rankzero.init()
run.log({"loss": 0}, step=0)
runs = os.path.dirname(run.dir)
time.sleep(1)
${accident}
time.sleep(${seconds})
run.log({"loss": 1}, step=1)`,
  ),
]

it.each([
  [true, 4],
  [true, 0],
  [false, 4],
])(
  'a deleted run directory comes back whole (rankzero run: %s, %d s before the end)',
  async (isSupervised, seconds) => {
    const command = training('shutil.rmtree(runs, ignore_errors=True)', seconds)
    const { stderr } = await place.run(isSupervised ? ['run', '--', ...command] : command, envOf(place))
    expect(stderr).toContain('the run directory was deleted during the job')
    await until('the end', 60_000, () => place.picture()?.state === 'ended')
    expect([place.runs().length, place.rows().map(({ value }) => value)]).toEqual([1, [0, 1]])
    expect((await place.run(['status'])).stdout).toContain('was deleted during the job')
  },
)

it('a renamed runs directory keeps the one run', async () => {
  const { stderr } = await place.run(['run', '--', ...training('os.rename(runs, "moved")', 3)], envOf(place))
  expect(stderr).toContain('the run directory was moved')
  const moved = join(place.root, 'moved')
  const [run = ''] = readdirSync(moved).filter((name) => !name.startsWith('.'))
  expect([place.dir, join(place.dir, run)].some((path) => lstatSync(path).isSymbolicLink())).toBe(true)
  expect(place.rows(join(moved, run)).map(({ value }) => value)).toEqual([0, 1])
})

const MANY = `
import rankzero
with rankzero.init() as run:
    for step in range(20_000): run.log({"loss": step}, step=step)
    for step in range(3): run.artifact("net", b"%d" % step).wait(20)`

/** Sends SIGINT when the command has installed its handler, and before it can finish. */
async function interrupt(...words: string[]): Promise<string> {
  const hook = join(place.root, 'hook.cjs')
  writeFileSync(
    hook,
    `process.on('newListener', (name) =>
      name === 'SIGINT' && process.nextTick(() => process.emit('SIGINT')))`,
  )
  const { signal, stderr } = await place.run([process.execPath, '-r', hook, CLI, ...words])
  expect(signal).toBe('SIGINT')
  return stderr
}

it('Ctrl-C during rm or gc says so, and the next call finishes', async () => {
  await place.run(['run', '--', PYTHON, script(place, MANY)], envOf(place))
  for (const words of [
    ['artifacts', 'gc', '--keep', 'net: last 1'],
    ['rm', '--yes', 'latest'],
  ]) {
    expect(await interrupt(...words)).toMatch(/interrupted: .* Run the same command again/)
    if (place.runs().length > 0) expect((await place.run(words)).code).toBe(0)
  }
  expect(readdirSync(place.dir).filter((name) => /^\d|^\.removed/.test(name))).toEqual([])
})

it('Ctrl-C during sync leaves the data pending', async () => {
  const proxy = await new FaultyProxy('http://127.0.0.1:1', () => 'hang').start()
  const env = { ...envOf(place), RANKZERO_MLFLOW_URL: proxy.url }
  await place.run(['run', '--backend', 'mlflow', '--exit-timeout', '1', '--', ...training('', 0)], env)
  await until('the end', 60_000, () => place.picture()?.state === 'ended')
  const before = proxy.counts.hang
  const { child, ended } = place.start(['sync'], env)
  await until('a call', 60_000, () => proxy.counts.hang > before)
  child.kill('SIGINT')
  expect((await ended).stderr).toContain('interrupted: some data may still be pending')
  proxy.close()
  expect(place.status().backends.at(-1)?.pending).toBe(2)
})

it('Ctrl-C during import leaves no partial run', async () => {
  await place.run(['run', '--backend', 'tensorboard', '--', PYTHON, script(place, MANY)], envOf(place))
  const into = join(place.root, 'imported')
  const logs = join(place.root, 'logs')
  // A job that lasts long enough has system metrics, which would be a second run.
  const filter = (path: string): boolean => !path.endsWith('/nodes')
  cpSync(join(place.dir, place.runs()[0]!, 'tensorboard'), logs, { recursive: true, filter })
  const words = ['import', logs, '--dir', into]
  const { child, ended } = place.start(words)
  await until('the first file', 60_000, () => existsSync(into))
  child.kill('SIGINT')
  const { code, stderr } = await ended
  expect(code === 0 || stderr.includes('interrupted: ')).toBe(true)
  expect((await place.run(words)).code).toBe(0)
  const runs = readdirSync(into).filter((name) => !name.startsWith('.'))
  expect(runs.map((run) => place.rows(join(into, run), '--metric', 'loss').length)).toEqual([20_000])
})

it('export into a closed pipe ends quietly, and a read-only directory refuses changes', async () => {
  await place.run(['run', '--', PYTHON, script(place, MANY)], envOf(place))
  const rankzero = `${process.execPath} ${CLI}`
  const piped = await place.run(['/bin/sh', '-c', `${rankzero} export | head -n 1`])
  expect([piped.stderr, JSON.parse(piped.stdout)]).toMatchObject(['', { step: 0 }])
  const readOnly = (words: string) =>
    place.run([
      '/usr/bin/unshare',
      '-rm',
      'sh',
      '-c',
      `mount --bind -o ro ${place.dir} ${place.dir} && ${rankzero} ${words}`,
    ])
  expect((await readOnly('status')).code).toBe(0)
  for (const words of ['rm --yes latest', 'tag latest x', "artifacts gc --keep 'net: last 1'"]) {
    const { code, stderr } = await readOnly(words)
    expect([words, code === 0, stderr]).toEqual([
      words,
      false,
      expect.stringMatching(/^rankzero: .*(read-?only|writ|EROFS)/is),
    ])
    expect(stderr).not.toMatch(/^ +at /m)
  }
  expect(place.rows()).toHaveLength(20_000)
})
