/** Two Unix users with different primary groups use one runs directory, which belongs to a third group. */
import { chmodSync, chownSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until, type Ended } from './harness.ts'

const [ALICE, BOB, TEAM] = [61_001, 61_002, 61_000]
const TRAIN = `import os, sys, time, rankzero
run = rankzero.init()
print(run.last_step)
run.log({sys.argv[1]: 1})
run.image("sample", [[0, 1], [1, 0]], step=0)
while len(sys.argv) > 2 and not os.path.exists(sys.argv[2]):
    time.sleep(0.05)
`

let place: Place
afterEach(() => place.dispose())

function share(mode: number): void {
  place = new Place()
  chmodSync(place.root, 0o755)
  mkdirSync(place.shm)
  chmodSync(place.shm, 0o1777)
  mkdirSync(place.dir)
  chownSync(place.dir, ALICE, TEAM)
  chmodSync(place.dir, mode)
}

function as(uid: number, umask: string, args: string[], more: NodeJS.ProcessEnv = {}): Promise<Ended> {
  const home = join(place.root, `home-${uid}`)
  mkdirSync(home, { recursive: true })
  chownSync(home, uid, uid)
  const command = args[0]!.startsWith('/') ? args : [process.execPath, place.cli, ...args]
  const env = { ...envOf(place), HOME: home, RANKZERO_LOCK_DIR: '', RANKZERO_SHM_DIR: `${place.shm}/${uid}` }
  const user = ['/usr/bin/setpriv', '--reuid', `${uid}`, '--regid', `${uid}`, '--groups', `${TEAM}`]
  const shell = ['/bin/sh', '-c', `umask ${umask}; exec "$@"`, 'sh']
  return place.run([...user, ...shell, ...command], { ...env, ...more }, home)
}

const job = (flags: string[], ...args: string[]): string[] => [
  'run',
  '--key',
  'k',
  '--resume',
  'allow',
  ...flags,
  '--',
  PYTHON,
  script(place, TRAIN),
  ...args,
]
const silent = (stdout: string): object => ({ code: 0, stdout, stderr: expect.stringMatching(/^.*\n$/) })

it.each(['775', '2775'])(
  "colleagues resume, evaluate and edit each other's run (mode %s)",
  async (mode) => {
    share(parseInt(mode, 8))
    // As on several nodes, for which each job needs a secret.
    const wide = { SLURM_JOB_NUM_NODES: '2' }
    expect(await as(ALICE, '002', job([], 'loss'), wide)).toMatchObject(silent('None\n'))
    expect(await as(BOB, '002', job([], 'loss'), wide)).toMatchObject(silent('0\n'))
    const secret = statSync(join(place.dir, place.runs()[0]!, 'secret'))
    expect([secret.uid, secret.mode & 0o777]).toEqual([BOB, 0o600])
    expect(await as(BOB, '002', job(['--role', 'eval'], 'score'))).toMatchObject(silent('None\n'))
    expect(await as(ALICE, '002', job([], 'loss'))).toMatchObject(silent('1\n'))
    for (const uid of [ALICE, BOB]) {
      expect(await as(uid, '002', ['tag', 'k', `by-${uid}`])).toMatchObject({ code: 0 })
    }
    expect(await as(BOB, '002', ['ui', 'k', '--save', 'report.html'])).toMatchObject({ code: 0 })
    expect(place.runs()).toHaveLength(1)
    expect(place.rows().map(({ metric, step }) => `${metric} ${step}`)).toEqual([
      'loss 0',
      'loss 1',
      'loss 2',
      'score 0',
    ])
  },
  180_000,
)

it('a job fails before training without permission, and runs after the command in the error', async () => {
  share(0o2775)
  await as(ALICE, '022', job([], 'loss'))
  const refused = await as(BOB, '002', job([], 'loss'))
  expect(refused).toMatchObject({ code: 3, stdout: '', stderr: expect.stringContaining('[NOT_WRITABLE]') })
  const direct = { RANKZERO_KEY: 'k', RANKZERO_RESUME: 'allow' }
  const raised = await as(BOB, '002', [PYTHON, script(place, TRAIN), 'loss'], direct)
  expect(raised).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('cannot continue run'),
  })
  await as(ALICE, '022', ['/bin/sh', '-c', /find .*/.exec(refused.stderr)![0]])
  expect(await as(BOB, '002', job([], 'loss'))).toMatchObject(silent('0\n'))
  expect(place.runs()).toHaveLength(1)
}, 180_000)

it('a colleague reads a live run, and waits for its end before joining it', async () => {
  share(0o2775)
  const stop = join(place.root, 'stop')
  const training = as(ALICE, '002', job([], 'loss', stop))
  await until('the first point', 60_000, () => Boolean(place.picture()?.books.admitted))
  const exported = await as(BOB, '002', ['export', 'k'])
  expect(exported.stdout, exported.stderr).toContain('"loss"')
  const refused = await as(BOB, '002', job(['--role', 'eval'], 'score'))
  expect(refused).toMatchObject({ code: 75, stdout: '', stderr: expect.stringContaining(`user ${ALICE}`) })
  const waiting = as(BOB, '002', job(['--role', 'eval', '--on-collision', 'wait'], 'score'))
  writeFileSync(stop, '')
  expect([(await training).code, (await waiting).code]).toEqual([0, 0])
  expect(place.rows().map(({ metric }) => metric)).toEqual(['loss', 'score'])
}, 180_000)

it("in another user's directory, a report omits the images, and a job does not start", async () => {
  share(0o755)
  await as(ALICE, '022', job([], 'loss'))
  expect(await as(BOB, '022', ['ui', 'latest', '--save', 'report.html'])).toMatchObject({ code: 0 })
  expect(existsSync(join(place.root, `home-${BOB}/report.html`))).toBe(true)
  for (const flags of [[], ['--key', 'other', '--resume', 'allow']]) {
    expect(await as(BOB, '022', ['run', ...flags, '--', 'echo', 'trained'])).toMatchObject({
      code: 3,
      stdout: '',
    })
  }
}, 180_000)
