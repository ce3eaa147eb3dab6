/** What ranks print is recorded under any launcher, although the script does not ask for it. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { HIDDEN } from '../../lib/record/secret-names.ts'
import { CLI, type Ended, type Place } from '../scenario/harness.ts'
import { launcherPlace, PYTHON } from './kit.ts'

let place: Place
afterEach(() => place.dispose())

function train(name: string, code: string, words: string[]): Promise<Ended> {
  place = launcherPlace()
  writeFileSync(join(place.root, name), code)
  return place.run([process.execPath, CLI, 'run', ...words, name])
}

async function logs(): Promise<string[]> {
  const { stdout } = await place.run(['console', '--json'])
  const lines = stdout.split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line)).map((one) => `${one.ranks} ${one.stream} ${one.line}`)
}

const TRAIN = `
import logging, sys, rankzero
streams = sys.stdout, sys.stderr
run = rankzero.init()
assert (sys.stdout, sys.stderr) == streams
sys.stdout.write("shard %d\\n" % run.rank)
logging.warning("careful")
run.text("trained")
`

it('records each rank under torchrun, prints it unchanged, and leaves it out of the texts', async () => {
  const torchrun = [PYTHON, '-m', 'torch.distributed.run', '--standalone', '--nproc-per-node=2']
  const done = await train('train.py', TRAIN, ['--', ...torchrun])
  expect(done.code, done.stderr).toBe(0)
  expect(done.stdout.split('\n').toSorted()).toEqual(['', 'shard 0', 'shard 1'])
  expect(done.stderr.match(/^WARNING:root:careful$/gm)).toHaveLength(2)
  expect((await logs()).toSorted()).toEqual([
    '0 stdout shard 0',
    '0-1 stderr WARNING:root:careful',
    '0-1 undefined trained',
    '1 stdout shard 1',
  ])
  const { read } = await import('../../lib/read.ts')
  const texts = read('latest', { dir: place.dir }).texts()
  expect(Array.from(texts, ({ line }) => line)).toEqual(['trained', 'trained'])
})

it('stores no credential that a rank prints', async () => {
  const code = 'import rankzero\nrankzero.init()\nprint("api_key=correct-horse-battery")'
  const done = await train('train.py', code, ['--', PYTHON])
  expect(done.stdout).toBe('api_key=correct-horse-battery\n')
  expect(await logs()).toEqual([`0 stdout api_key=${HIDDEN}`])
  const ledger = readFileSync(join(place.dir, place.runs()[0]!, 'ledger.sqlite'), 'latin1')
  expect(ledger).toContain('api_key=')
  expect(ledger).not.toContain('correct-horse')
})

it.each([
  ['--no-capture', TRAIN, ['--no-capture']],
  ['capture=False', TRAIN.replace('init()', 'init(capture=False)'), []],
])('records nothing printed with %s', async (_, code, flags) => {
  expect((await train('train.py', code, [...flags, '--', PYTHON])).stdout).toBe('shard 0\n')
  expect(await logs()).toEqual(['0 undefined trained'])
})

it('keeps the traceback of a crash, and the last line before a kill', async () => {
  const begin = 'import os, rankzero\nrankzero.init()\n'
  await train('train.py', `${begin}raise ValueError("bad shard")`, ['--', PYTHON])
  expect((await logs()).at(-1)).toBe('0 stderr ValueError: bad shard')
  place.dispose()
  await train('train.py', `${begin}print("last")\nos.kill(os.getpid(), 9)`, ['--', PYTHON])
  expect(await logs()).toEqual(['0 stdout last'])
})

it('does not make print() wait for a thread that is inside log()', async () => {
  const code = `
import threading, rankzero
run = rankzero.init()
class Slow:
    def item(self):
        watchdog = threading.Thread(target=print, args=["still here"])
        watchdog.start()
        watchdog.join()
        return 1.0
run.log({"loss": Slow()})
`
  expect((await train('train.py', code, ['--', PYTHON])).code).toBe(0)
  expect(await logs()).toEqual(['0 stdout still here'])
})

const INDEX = JSON.stringify(resolve(import.meta.dirname, '../../dist/index.js'))

it.each([
  ['train.py', 'import rankzero\nrankzero.init()\nfor _ in range(1200): print("x" * 16000)', PYTHON],
  [
    'train.mjs',
    `import { init } from ${INDEX}\ninit()\nfor (let i = 0; i < 1200; i++) console.log('x'.repeat(16000))`,
    process.execPath,
  ],
])('counts the lines of a flood that it does not record: %s', async (name, code, program) => {
  // On a busy machine, storing 16 MiB can outlast the default exit timeout.
  const done = await train(name, code, ['--exit-timeout', '300', '--', program])
  expect(done.stdout).toHaveLength(1200 * 16_001)
  expect(done.stderr.match(/this rank prints too fast/g)).toHaveLength(1)
  const lines = await logs()
  const skipped = lines.map((line) => Number(/\[rankzero: (\d+) lines/.exec(line)?.[1] ?? 0))
  const kept = skipped.filter((count) => count === 0).length
  expect(kept).toBeLessThan(1200)
  expect(kept + skipped.reduce((sum, count) => sum + count)).toBe(1200)
})
