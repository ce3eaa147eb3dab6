/** Real Python and Node ranks that fail, without PyTorch and mostly without `init()`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { verdictOf } from '../../lib/reader/verdict.ts'
import type { Finding } from '../../lib/record/diagnosis.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'

let place: Place
beforeEach(() => {
  place = new WheelPlace()
})
afterEach(() => place.dispose())

/** Rank 1 runs `fault` once rank 0 runs `other`. */
async function crash(
  fault: string,
  other = 'time.sleep(600)',
): Promise<{ findings: Finding[]; stderr: string }> {
  const script = `import os, signal, sys, time
def load():
    ${fault.replaceAll('\n', '\n    ')}
if os.environ['RANK'] == '0':
    open('ready', 'w').close()
    ${other.replaceAll('\n', '\n    ')}
else:
    while not os.path.exists('ready'): time.sleep(0.01)
    load()
`
  writeFileSync(join(place.root, 'train.py'), script)
  const env = { HF_TOKEN: 'opensesame12345678' }
  const { stderr } = await place.run(['run', '--nproc', '2', '--', PYTHON, 'train.py'], env)
  return { findings: place.picture()!.findings!, stderr }
}

it('reports a chained exception with its line, bounded and without secrets', async () => {
  const { findings } = await crash(`try: {}['shard']
except KeyError as error: raise OSError('denied ' + os.environ['HF_TOKEN'] + ' é' * 10**5) from error`)
  expect(findings).toMatchObject([{ kind: 'crash', ranks: [1], step: null }])
  const [{ message, traceback }] = findings as [Finding]
  expect(message).toMatch(/^Rank 1 failed in load \(train\.py:4\): OSError: denied /)
  expect(traceback).toMatch(/KeyError: 'shard'[^]*direct cause[^]*OSError: denied[^]*characters omitted/)
  expect(traceback!.length).toBeLessThan(40_000)
  expect(JSON.stringify(place.picture())).not.toContain('opensesame')
})

it.each([
  ['sys.exit("no shards")', 'Rank 1 failed in load (train.py:3): SystemExit: no shards'],
  ['sys.exit(3)', 'Rank 1 exited with status 3 in load (train.py:3).'],
  ['try: 1 / 0\nexcept Exception: os._exit(4)', 'Rank 1 failed in load (train.py:3): ZeroDivisionError'],
  ['os.kill(os.getpid(), signal.SIGKILL)', 'Rank 1 was killed by SIGKILL'],
])('reports %s', async (fault, message) => {
  const { findings, stderr } = await crash(fault)
  expect(findings).toMatchObject([{ ranks: [1], message: expect.stringContaining(message) }])
  expect(stderr).toContain('first failure: rank 1 ')
})

it('blames the rank that raised first, although it exits last', async () => {
  const { findings, stderr } = await crash(
    `import atexit
atexit.register(lambda: (open('broken', 'w').close(), time.sleep(600)))
raise ValueError('bad batch')`,
    `while not os.path.exists('broken'): time.sleep(0.01)
raise RuntimeError('Connection closed by peer')`,
  )
  expect(findings).toMatchObject([
    { ranks: [1], traceback: expect.stringContaining('ValueError: bad batch') },
  ])
  expect(place.picture()!.failed).toMatchObject([{ rank: 1, error: { type: 'ValueError' } }, { rank: 0 }])
  expect(stderr).toMatch(/first failure: rank 1 .*ValueError: bad batch/)
})

it('finds no crash in a caught sys.exit() or in os._exit(0)', async () => {
  const { findings } = await crash('try: sys.exit(2)\nexcept SystemExit: pass', 'os._exit(0)')
  expect(place.picture()).toMatchObject({ status: 'finished', failed: [] })
  expect(findings).toEqual([])
})

it('omits the number of ranks if none calls init()', async () => {
  await crash('pass', 'pass')
  const [status, runs] = await Promise.all([place.run(['status']), place.run(['runs'])])
  expect(status.stdout).toMatch(/^state +ended, finished/m)
  expect(status.stdout).not.toMatch(/^ranks/m)
  expect(runs.stdout).toMatch(/ m?s +– +0$/m)
  expect(place.status().ranks).toBe(0)
  const { text } = verdictOf({ ...place.status(), findings: [], processes: [] }, Date.now())
  expect(text).toMatch(/^finished after /)
})

it('finds no crash in an exit from a signal handler', async () => {
  const { findings } = await crash(`signal.signal(signal.SIGUSR1, lambda *_: sys.exit(1))
os.kill(os.getpid(), signal.SIGUSR1); time.sleep(600)`)
  expect(findings).toEqual([])
})

it('reports a Node rank from its end record', async () => {
  const T_CODE = `run.log({ x: 1 }, { step: 7 })
    if (run.rank === 1) throw new TypeError('bad batch'); else setInterval(() => {}, 1000)`
  const script = join(import.meta.dirname, '../scenario/script.js')
  await place.run(['run', '--nproc', '2', '--', process.execPath, script], { T_CODE })
  expect(place.picture()!.findings).toMatchObject([
    { kind: 'crash', ranks: [1], step: 7, message: 'Rank 1 failed at step 7: TypeError: bad batch' },
  ])
})
