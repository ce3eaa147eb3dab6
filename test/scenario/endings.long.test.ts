/** Ways to leave with 0 that tell nobody so: the run is finished all the same, and says what ended it. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { PYTHON } from '../python/kit.ts'
import { Place, TRAINER, until } from './harness.ts'

const SCRIPT = join(import.meta.dirname, 'script.js')
const LOGS = 'import os, rankzero\nrun = rankzero.init()\nfor s in range(50): run.log({"x": s}, step=s)\n'

let place: Place
beforeEach(() => { place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' }) })
afterEach(() => place.dispose())

it.each([
  ['in Python', `if [ $RANK = 0 ]; then exec ${PYTHON} -c '${LOGS}'; fi`],
  ['in Node', `if [ $RANK = 0 ]; then exec ${process.execPath} ${TRAINER}; fi`],
])('%s, only rank 0 has a logger', async (_, command) => {
  const argv = ['run', '--nproc', '4', '--', '/bin/sh', '-c', command]
  const { code, stderr } = await place.run(argv, { T_STEPS: '50' })
  expect(code, stderr).toBe(0)
  expect(stderr.trim().split('\n')).toHaveLength(1)
  expect(place.picture()).toMatchObject({ state: 'ended', status: 'finished', failed: [] })
  const rows = place.rows()
  expect(rows.length).toBeGreaterThanOrEqual(50)
  expect(rows.filter(({ sealed, count, expected }) => !sealed || count !== expected)).toEqual([])
})

it.each([
  ['os._exit(0)', [PYTHON, '-c', `${LOGS}os._exit(0)`], 0],
  ['os._exit(5)', [PYTHON, '-c', `${LOGS}os._exit(5)`], 5],
  ['exec', [PYTHON, '-c', `${LOGS}os.execv("/bin/true", ["true"])`], 0],
  ['exec of what fails', [PYTHON, '-c', `${LOGS}os.execv("/bin/false", ["false"])`], 1],
  ['process.reallyExit(0)', [process.execPath, SCRIPT], 0],
] as const)('%s', async (_, command, status) => {
  const T_CODE = 'for (let s = 0; s < 50; s++) run.log({ x: s }, { step: s }); process.reallyExit(0)'
  const { code, stderr } = await place.run(['run', '--', ...command], { T_CODE })
  expect(code, stderr).toBe(status)
  expect(place.points()).toHaveLength(50)
  expect(place.picture()).toMatchObject(status === 0 ? { status: 'finished', failed: [] }
    : { status: 'failed', failed: [{ rank: 0, exit: status, lastStep: 49 }] })
})

it('a signal that ends the training early, and lets the script come to its end', async () => {
  const T_CODE = `const told = new Promise((done) => process.once('SIGTERM', done))
    run.log({ loss: 1 }, { step: 0 }); console.log('ready ' + run.rank)
    const alive = setInterval(() => {}, 1000)
    await told; clearInterval(alive); run.log({ test: 2 }, { step: 1 })`
  const job = place.start(['run', '--nproc', '2', '--', process.execPath, SCRIPT], { T_CODE })
  await until('both ranks', 60_000, () => /ready 0/.test(job.stdout()) && /ready 1/.test(job.stdout()))
  job.child.kill('SIGINT')
  const { code, stderr } = await job.ended
  expect(code, stderr).toBe(0)
  expect(stderr).toContain('received SIGINT; all ranks exited with status 0')
  expect(place.points()).toHaveLength(4)
  expect(place.picture()).toMatchObject({ status: 'finished', failed: [], stopped: { signal: 'SIGINT' } })
  expect((await place.run(['status'])).stdout).toMatch(/stopped +SIGINT received on /)
})

it('a TERM for each process is recorded, although the script exits before it is handled', async () => {
  const T_CODE = `run.log({ loss: 1 }, { step: 0 })
    for (const pid of [process.ppid, process.pid]) process.kill(pid, 'SIGTERM')
    await new Promise((done) => setTimeout(done, 60_000))`
  const { code, stderr } = await place.run(['run', '--', process.execPath, SCRIPT], { T_CODE })
  expect(code, stderr).toBe(143)
  expect(place.picture()).toMatchObject({ status: 'killed', stopped: { signal: 'SIGTERM' } })
})
