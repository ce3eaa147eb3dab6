/** Stop requests on one node: what the ranks do, and how the run and the command end. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, kill } from '../scenario/harness.ts'

const INIT = 'import os, signal, sys, time, rankzero; run = rankzero.init()'
const LOOP = `${INIT}
for step in range(int(os.environ.get("STEPS", 99999))):
    run.log({"loss": 1}, step)
    if run.should_stop(): break
    print("ready", flush=True), time.sleep(0.05)
print("saved", step, flush=True)`
const DEAF = `${INIT}\nprint("ready", flush=True), time.sleep(600)`
const KEYED = ['--key=k', '--resume=allow']

function newPlace(code: string) {
  const place = new WheelPlace()
  onTestFinished(() => place.dispose())
  script(place, code)
  return place
}

async function started(code: string, flags: string[] = [], command = [PYTHON, 'train.py']) {
  const place = newPlace(code)
  const job = place.start(['run', ...flags, '--', ...command])
  await expect.poll(job.stdout).toContain('ready')
  return { place, job }
}

it.each([
  ['SIGTERM', '', 'preempted', 143],
  ['SIGUSR1', '', 'preempted', 143],
  ['request', '', 'killed', 0],
  ['SIGTERM', 'sys.exit(3)', 'failed', 3],
  ['request', 'sys.exit(3)', 'failed', 3],
] as const)(
  'after %s and "%s", the run is %s until a later job finishes it',
  async (reason, last, status, code) => {
    const flags = [...KEYED, ...(reason === 'request' ? [] : ['--stop-signal', reason.slice(3)])]
    const { place, job } = await started(`${LOOP}\n${last}`, flags)
    if (reason === 'request') expect(await place.run(['stop', 'k'])).toMatchObject({ code: 0 })
    else job.child.kill(reason)
    expect(await job.ended).toMatchObject({ code })
    const step = Number(/saved (\d+)/.exec(job.stdout())![1])
    expect(place.status()).toMatchObject({ status, requestedStop: { reason, step } })
    expect((await place.run(['status'])).stdout).toMatch(new RegExp(`^stopped .*, at step ${step}$`, 'm'))

    // As a killed `rankzero stop` leaves it.
    writeFileSync(join(place.status().dir, 'stop.request'), '')
    const next = await place.run(['run', ...flags, '--', PYTHON, '-c', LOOP], { STEPS: '40' })
    expect([next.code, place.status().status, place.status().requestedStop]).toEqual([
      0,
      'finished',
      undefined,
    ])
  },
)

it('stops a script without the wrapper', async () => {
  const place = newPlace(LOOP.replace('init()', 'init(key="k", resume="allow")'))
  const job = place.start([PYTHON, 'train.py'], envOf(place))
  await expect.poll(async () => (await place.run(['stop', 'k'])).code).toBe(0)
  await job.ended
  expect(place.status().status).toBe('killed')
  await place.run([PYTHON, 'train.py'], { ...envOf(place), STEPS: '3' })
  expect(place.status().status).toBe('finished')
})

it.each([
  ['TERM', 143],
  ['USR1', 138],
] as const)('refuses a request and forwards %s if no rank has called should_stop()', async (name, code) => {
  const { place, job } = await started(DEAF, ['--stop-signal', name])
  const refused = await place.run(['stop', 'latest'])
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('no live rank has called')])
  job.child.kill(`SIG${name}`)
  expect(await job.ended).toMatchObject({ code })
  expect(job.stderr()).toContain('no live rank has called')
})

it('takes a repeated signal for one request, and forwards a later one', async () => {
  const script = `${LOOP}\ntime.sleep(3); print("slept", flush=True); time.sleep(600)`
  const { place, job } = await started(script, ['--stop-signal=TERM'])
  job.child.kill()
  await expect.poll(job.stderr).toContain('the job has received SIGTERM')
  job.child.kill()
  await expect.poll(job.stdout).toContain('slept')
  job.child.kill()
  expect([(await job.ended).code, place.status().status]).toEqual([143, 'preempted'])
})

it.each(['TERM', 'USR1'] as const)('lets no later stage train after %s', async (name) => {
  const second = `${PYTHON} -c '${DEAF.replace('init()', 'init(name="second")')}'`
  const stages = ['bash', '-c', `${PYTHON} train.py; ${second}; ${second}; echo went on`]
  const { place, job } = await started(LOOP, ['--stop-signal', name], stages)
  job.child.kill(`SIG${name}`)
  expect(await job.ended).toMatchObject({ code: 143 })
  expect(job.stdout()).not.toContain('went on')
  expect(place.runs().map((run) => place.picture(run)?.status)).toEqual(['preempted', 'killed'])
})

it('lets a trial save after its run while another trial begins', async () => {
  const code = `import multiprocessing, time, rankzero
def trial(nth):
    with rankzero.init(name=str(nth)) as run:
        while not run.should_stop(): print("ready", nth, flush=True), time.sleep(0.05)
    time.sleep(3 if nth == 0 else 0)
    print("saved", nth, rankzero.should_stop(), flush=True)
multiprocessing.get_context("fork").Pool(2).map(trial, range(3), 1)`
  const { job } = await started(code, ['--stop-signal=TERM'])
  for (const nth of [0, 1]) await expect.poll(job.stdout).toContain(`ready ${nth}`)
  job.child.kill()
  expect((await job.ended).stdout.match(/saved \d True/g)).toHaveLength(3)
})

it('stops while the aggregator does not respond', async () => {
  const { place, job } = await started(LOOP, ['--stop-signal=TERM'])
  const aggregator = await place.one('aggregator')
  kill(aggregator, 'SIGSTOP')
  job.child.kill()
  await expect.poll(job.stdout).toContain('saved')
  kill(aggregator, 'SIGCONT')
  expect([(await job.ended).code, place.status().status]).toEqual([143, 'preempted'])
})

it('leaves the training alone when a job with another role gets the signal', async () => {
  const { place, job } = await started(
    LOOP.replace('run.should_stop()', '$& or os.path.exists("stop")'),
    KEYED,
  )
  const other = place.start(['run', ...KEYED, '--role=eval', '--stop-signal=TERM', '--', PYTHON, 'train.py'])
  await expect.poll(other.stdout).toContain('ready')
  other.child.kill()
  expect([(await other.ended).code, job.stdout().includes('saved')]).toEqual([143, false])
  place.stop()
  await job.ended
  expect(place.status()).toMatchObject({ status: 'finished', roles: [{}, { status: 'preempted' }] })
})

it('runs the collective in every state of a run, and warns without one', async () => {
  const place = newPlace(`import rankzero
seen = []
rankzero.should_stop(seen.append)
for mode in ("disabled", None):
    run = rankzero.init(mode=mode)
    assert run.should_stop(seen.append) is rankzero.should_stop(seen.append) is run.should_stop() is False
    run.end()
    run.should_stop(seen.append)
assert seen == [False] * 7 and run.should_stop(lambda _: 2) is True`)
  const { code, stderr } = await place.run(['run', '--nproc=2', '--', PYTHON, 'train.py'])
  expect([code, stderr]).toEqual([0, expect.stringContaining('the ranks cannot agree')])
  expect(stderr).toContain('rankzero: rank 0: should_stop(): it returns False')
})

it('stops two Node ranks for a launcher, but not its next attempt', async () => {
  const place = newPlace('')
  const worker = `import fs from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { init } from '${join(CLI, '../../index.js')}'
const [run, steps] = [init(), Number(process.argv[2])]
let step = 0
async function agree(own) {
  const [name, votes] = [steps + '-' + step, () => fs.readFileSync(name, 'utf8')]
  for (fs.appendFileSync(name, own ? 'y' : 'n'); votes().length < 2;) await setTimeout(50)
  return votes().includes('y')
}
while (step < steps && !(await run.shouldStop(agree))) run.log({ ['loss' + steps]: 1 }, step++)
fs.appendFileSync('steps', step + ' ')`
  const launcher = `import assert from 'node:assert/strict'
import fs from 'node:fs'
import { openSession } from '${join(CLI, '../../launch.js')}'
const session = await openSession({ worldSize: 2 })
const train = (steps) => session.run([process.execPath, '${script(place, worker, 'worker.mjs')}', steps])
const [first] = await Promise.all([train('Infinity'), session.requestStop()])
assert.deepEqual(first, { failures: [], stopped: true, runs: [session.id] })
if (process.argv[2]) await session.restart(), assert.equal((await train('60')).stopped, false)
console.log(fs.readFileSync('steps', 'utf8') + (await session.end()).status)`
  const argv = [process.execPath, script(place, launcher, 'launch.mjs')]
  expect((await place.run(argv, envOf(place))).stdout).toMatch(/^(\d+) \1 killed\n$/)
  await place.run(['/bin/sh', '-c', 'rm steps Infinity-*'])
  expect((await place.run([...argv, 'again'], envOf(place))).stdout).toMatch(/^(\d+) \1 60 60 finished\n$/)
})

it('tells a Python launcher which of its launches have stopped', async () => {
  const place = newPlace(`import subprocess, sys, time, rankzero
how = sys.argv[1]
if how == "without init":
    sys.exit(not rankzero.should_stop(lambda _: True))
run = rankzero.init()
assert not run.should_stop()
while how != "unasked" and subprocess.run(["${process.execPath}", "${CLI}", "stop", "latest"]).returncode:
    time.sleep(0.1)
while how == "asked" and not run.should_stop():
    time.sleep(0.05)`)
  const launcher = `import sys, rankzero.launch
with rankzero.launch.open_session() as session:
    for how in ("asked", "unasked", "too late", "without init"):
        print(how, *session.run([sys.executable, "train.py", how])[:2])`
  const { stdout, stderr } = await place.run([PYTHON, script(place, launcher, 'launch.py')], envOf(place))
  expect(stdout, stderr).toBe('asked [] True\nunasked [] False\ntoo late [] False\nwithout init [] True\n')
  expect(stderr).toContain('later commands still run')
})
