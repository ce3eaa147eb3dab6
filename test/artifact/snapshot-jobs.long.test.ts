/** Snapshots of real jobs in containers, on small disks, and across kills. Needs root. */
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { snapshotsOf } from '../../lib/artifact/snapshot.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place, random, ROUNDS, SEED, type Ended } from '../scenario/harness.ts'
import { storedIn, versionsOf } from './versions.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const LIBRARY = resolve(import.meta.dirname, '../../dist/index.js')
const UNSHARE = ['/usr/bin/unshare', '-pfmu', '--mount-proc', '--kill-child']
const ISOLATE = 'hostname "$0"; mount -t tmpfs shm /dev/shm'
const RUN = [process.execPath, CLI, 'run']

/** Runs a command with its own PIDs, host name and /dev/shm, after the shell command `setup`. */
const container = (host: string, command: string[], setup = ':'): Promise<Ended> => place.run(
  [...UNSHARE, 'sh', '-c', `${ISOLATE}; ${setup}; exec "$@"`, host, ...command],
  envOf(place),
)

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')
const leftovers = (): string[] => readdirSync(snapshotsOf(place.dir))

type Operation = [kind: string, ...args: (string | number)[]]

/** Each executes a list of operations, so that nothing comes between the call and the next change. */
const INTERPRETERS = {
  'train.py': `import json, os, shutil, sys, rankzero
run = rankzero.init()
def write(path, text, times):
    with open(path, "w") as file:
        file.write(text * times)
do = dict(write=write, mkdir=os.makedirs, rename=os.replace, link=os.symlink, unlink=os.unlink,
          rmtree=shutil.rmtree, log=lambda name, path, policy: run.artifact(name, path, policy=policy))
for kind, *args in json.load(open(sys.argv[1])):
    do[kind](*args)`,
  'train.mjs': `import fs from 'node:fs'
import { init } from '${LIBRARY}'
const run = init()
const operations = {
  write: (path, text, times) => fs.writeFileSync(path, text.repeat(times)), rename: fs.renameSync,
  mkdir: (path) => fs.mkdirSync(path, { recursive: true }), link: fs.symlinkSync, unlink: fs.unlinkSync,
  rmtree: (path) => fs.rmSync(path, { recursive: true }),
  log: (name, path, policy) => run.artifact(name, path, { policy }),
}
for (const [kind, ...args] of JSON.parse(fs.readFileSync(process.argv[2]))) operations[kind](...args)
await run.end()`,
}

interface Save { name: string; mayFail: boolean; operations: Operation[]; files: Record<string, string> }

/** One checkpoint and its change. Contents repeat, so that containers store equal bytes at the same time. */
function planSave(name: string, next: () => number): Save {
  const pick = <T>(choices: readonly T[]): T => choices[Math.floor(next() * choices.length)]!
  const [dir, text, times] = [`${name}/ckpt`, pick(['a', 'b', 'c']), pick([1, 5000, 400_000])]
  const [model, last, newer] = [`${dir}/model`, `${dir}/last`, `${name}/newer`]
  const change = pick<Operation[]>([
    [['write', model, 'z', times]], [['rename', newer, model]], [['unlink', model]], [['rmtree', dir]],
    [['link', '../newer', `${last}.new`], ['rename', `${last}.new`, last]], [],
  ])
  const [policy, path] = [pick(['mutable', 'mutable', 'immutable']), pick([dir, last])]
  const digest = sha256(text.repeat(times))
  return {
    name, mayFail: policy === 'immutable' && change.length > 0,
    files: path === dir ? { last: digest, model: digest } : { last: digest },
    operations: [
      ['mkdir', dir], ['write', newer, 'z', times], ['link', 'model', last], ['write', model, text, times],
      ['log', name, path, policy], ...change,
    ],
  }
}

it(`versions have the bytes of the call, whatever happens to the files (seed ${SEED})`, async () => {
  const next = random(SEED)
  const jobs = (['train.py', 'train.py', 'train.mjs'] as const).map((file, job) => {
    const saves = Array.from({ length: 25 * ROUNDS }, (_, step) => planSave(`job${job}-${step}`, next))
    const plan = script(place, JSON.stringify(saves.flatMap(({ operations }) => operations)), `${job}.json`)
    const program = file === 'train.py' ? PYTHON : process.execPath
    return { saves, command: [...RUN, '--', program, script(place, INTERPRETERS[file], file), plan] }
  })
  const ended = await Promise.all(jobs.map(({ command }) => container('pod', command)))
  for (const { code, stderr } of ended) expect(code, stderr).toBe(0)
  const versions = new Set(versionsOf(place).map(({ name }) => name))
  const failures = place.runs().flatMap((run) => place.picture(run)!.artifacts!.pending ?? [])
  for (const { name, mayFail, files } of jobs.flatMap(({ saves }) => saves)) {
    if (versions.has(name) || !mayFail) expect(storedIn(place, name), name).toEqual(files)
    else expect(failures.find((one) => one.name === name)?.error, name).toMatch(/after it was logged/)
  }
  expect(leftovers()).toEqual([])
})

/** Its agent cannot start a storer, so every version stays pending. */
const WITHOUT_STORER = 'mount --bind /bin/false /usr/bin/nice'

it('sync stores what a pod has left, and the end of the run removes an unfinished snapshot', async () => {
  const train = script(place, `import os, signal, time, rankzero, rankzero._media.snapshot
run = rankzero.init()
for policy in "mutable", "immutable":
    with open(policy, "w") as file:
        file.write(policy)
    run.artifact(policy, policy, policy=policy)
os.unlink("mutable")
status = run.dir + "/status.json"
while not os.path.exists(status) or '"immutable"' not in open(status).read():
    time.sleep(0.05)
rankzero._media.snapshot._write_inventory = lambda *_: os.kill(os.getpid(), signal.SIGKILL)
run.artifact("killed", "immutable")`)
  await container('pod-x7k2', [...RUN, '--', PYTHON, train], WITHOUT_STORER)
  expect(leftovers().filter((name) => !name.includes('.'))).toHaveLength(2)
  expect((await place.run(['artifacts', 'gc', '--strays', '--grace', '0'])).code).toBe(0)
  expect(await place.run(['sync', 'latest'])).toMatchObject({ code: 0 })
  for (const name of ['mutable', 'immutable']) expect(storedIn(place, name)).toEqual({ [name]: sha256(name) })
  expect(leftovers()).toEqual([])
})

it('a changed file of a sharded artifact makes no version and is reported', async () => {
  const train = script(place, `import os, rankzero
run = rankzero.init()
os.mkdir("ckpt")
for name in "config", "weights":
    open("ckpt/" + name, "w").close()
os.symlink("gone", "ckpt/last")
run.artifact("changed", "ckpt", sharded=True, policy="immutable")
run.artifact("safe", "ckpt", sharded=True, metadata={"epoch": 1})
os.unlink("ckpt/weights")`)
  const { stderr } = await container('pod', [...RUN, '--', PYTHON, train], WITHOUT_STORER)
  expect(stderr).toMatch(/artifact safe: .*"last" is a broken symbolic link/)
  await place.run(['sync', 'latest'])
  const skipped = { count: 1, entries: { last: 'is a broken symbolic link' } }
  expect(versionsOf(place))
    .toMatchObject([{ name: 'safe', files: 2, metadata: { 'epoch': 1, 'rankzero.skipped': skipped } }])
  expect(place.picture()!.artifacts!.pending)
    .toMatchObject([{ name: 'changed', error: expect.stringMatching(/weights was deleted/) }])
})

it('falls back to immutable when the snapshot does not fit, and skips an unreadable file', async () => {
  mkdirSync(join(place.root, 'ckpt'))
  mkdirSync(join(place.dir, '.assets'), { recursive: true })
  writeFileSync(join(place.root, 'ckpt/model'), 'w'.repeat(6_000_000))
  writeFileSync(join(place.root, 'ckpt/private'), '')
  chmodSync(join(place.root, 'ckpt/private'), 0)
  const small = `mount -t tmpfs -o size=10m,mode=700 store ${place.dir}/.assets`
  // Without these capabilities root cannot read a file of mode 0.
  const limited = ['setpriv', '--bounding-set', '-dac_override,-dac_read_search', ...RUN, '--']
  const programs = [
    [PYTHON, script(place, 'import rankzero; print(rankzero.init().artifact("net", "ckpt").wait(120))')],
    [process.execPath, script(place, `import { init } from '${LIBRARY}'
console.log(await init().artifact('net', 'ckpt').wait(120_000))`, 'train.mjs')],
  ]
  const ended = await Promise.all(programs.map((argv) => container('pod', [...limited, ...argv], small)))
  for (const { stdout, stderr } of ended) {
    expect(stderr)
      .toMatch(/take a snapshot of .* not enough disk space .* Falling back to policy "immutable"/)
    expect(stderr).toContain('"private" cannot be read (EACCES)')
    expect(stdout).toContain('net:1')
  }
})

it('gc removes the snapshots of a deleted run only as strays', async () => {
  const train = script(place, 'import rankzero; rankzero.init().artifact("net", __file__)')
  await container('pod', [...RUN, '--', PYTHON, train], WITHOUT_STORER)
  await place.run(['/bin/rm', '-r', join(place.dir, place.runs()[0]!)])
  const [snapshot] = leftovers().filter((name) => !name.includes('.'))
  expect((await place.run(['artifacts', 'gc', '--grace', '0'])).stdout).toContain('1 snapshot')
  expect(existsSync(join(snapshotsOf(place.dir), snapshot!))).toBe(true)
  await place.run(['artifacts', 'gc', '--grace', '0', '--strays'])
  expect(leftovers()).toEqual([])
})
