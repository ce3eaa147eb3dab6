/** A training process that needs status.json gets an error or a warning if the disk hangs. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { it } from 'vitest'
import { DISK_ANSWER_MS } from '../../lib/base/limits.ts'
import { CLIENT, PYTHON } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { ROOT } from '../setup/tiers.js'
import { Disk, endedWithin, SLACK_MS } from './kit.ts'

const moduleAt = (name: string): string => JSON.stringify(pathToFileURL(join(ROOT, 'dist', name)).href)

const NODE_SCRIPT = `
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from ${moduleAt('index.js')}
import { artifacts, read, runs } from ${moduleAt('read.js')}
const run = init()
run.log({ loss: 1 })
while (!run.dir || !existsSync(run.dir + '/status.json')) await sleep(50)
console.log('started')
while (!existsSync(process.env.HUNG)) await sleep(50)
for (const call of [artifacts, read, runs, () => run.use('net')]) {
  try { call() } catch (error) { console.log(error.code) }
}`

const PYTHON_SCRIPT = `
import os, time, rankzero
run = rankzero.init()
run.log({"loss": 1})
while not run.dir or not os.path.exists(run.dir + "/status.json"): time.sleep(0.05)
print("started", flush=True)
while not os.path.exists(os.environ["HUNG"]): time.sleep(0.05)
for call in (rankzero.artifacts, lambda: run.use("net")):
    try: call()
    except rankzero.RankzeroError as error: print(error.code)`

it.concurrent.for([
  ['Node', [process.execPath, '--input-type=module', '-e', NODE_SCRIPT], 'TIMEOUT\n'.repeat(4)],
  ['Python', [PYTHON, '-c', PYTHON_SCRIPT], 'TIMEOUT\nTIMEOUT\n'],
] as const)('%s raises TIMEOUT instead of blocking or guessing', async ([, argv, codes], { expect }) => {
  const place = new Place({ RANKZERO_EXIT_TIMEOUT: '2' })
  const disk = await Disk.make()
  try {
    const HUNG = join(place.root, 'hung')
    const env = { HUNG, RANKZERO_DIR: join(disk.path, 'runs'), PYTHONPATH: CLIENT, RANKZERO_CLI: place.cli }
    const started = place.start([...argv], env)
    await until('the first status', 60_000, () => started.stdout().includes('started'))
    await disk.hang()
    writeFileSync(HUNG, '')
    const done = await endedWithin(started, codes.split('\n').length * DISK_ANSWER_MS + SLACK_MS)
    expect([done.code, done.stdout], done.stderr).toEqual([0, `started\n${codes}`])
  } finally {
    await disk.go()
    place.dispose()
    await disk.dispose()
  }
})
