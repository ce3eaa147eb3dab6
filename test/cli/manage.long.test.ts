/** rename, tag, note, archive and rm, from the command line and from Python. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { editRun } from '../../lib/cli/manage/edit.ts'
import { Remover } from '../../lib/cli/manage/remove.ts'
import { findTarget } from '../../lib/cli/manage/target.ts'
import { tryLock } from '../../lib/ledger/index.ts'
import { readStatus, writeStatus } from '../../lib/ledger/run-directory.ts'
import { fencePath } from '../../lib/lock/meeting.ts'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { kill, Place, until } from '../scenario/harness.ts'
import { makeRun } from './manage-kit.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

async function ok(...args: string[]): Promise<string> {
  const done = await place.run(args, envOf(place))
  expect(done.code, done.stderr).toBe(0)
  return done.stdout
}
const statusOf = (run: string) => read(run, { dir: place.dir }).status
const filesBelow = (dir: string) => fs.readdirSync(dir, { recursive: true, encoding: 'utf8' })

const TRAINER = `
import os, sys, time, rankzero
run = rankzero.init(name="logged", notes="first", tags=["a", "b"], key="job", resume="allow")
def wait(name):
    while not os.path.exists(name):
        time.sleep(0.02)
run.log({"loss": 1})
wait("edited")
run.tags(["late"])
with open("weights", "w") as file:
    file.write("the weights")
run.artifact("net", "weights")
run.log({"loss": 2})
`

it('edits a live run, resumes it, and deletes it without its artifacts or its fork', async () => {
  const train = ['run', '--', PYTHON, script(place, TRAINER)]
  const job = place.start(['run', '--key', 'job', ...train.slice(1)], envOf(place))
  const { run, dir } = await until('tags', 60_000, () => place.picture()?.tags && place.picture())
  await Promise.all([
    ok('rename', run, 'better name'),
    ok('tag', run, 'c', 'd'),
    ok('tag', run, '--remove', 'a'),
    ok('note', run, 'line 1\nline 2'),
  ])
  const refused = await place.run(['rm', run, '--yes'])
  expect([refused.code, refused.stderr]).toEqual([75, expect.stringContaining('is live')])
  fs.writeFileSync(join(place.root, 'edited'), '')
  expect((await job.ended).code).toBe(0)
  await ok('run', '--key', 'job', '--resume', 'must', ...train.slice(1))
  const edited = { run, name: 'better name', tags: ['b', 'late', 'c', 'd'], notes: 'line 1\nline 2' }
  expect(place.status('better name')).toMatchObject(edited)
  expect(place.json(['runs', '--json'])).toMatchObject(edited)
  expect(await ok('note', run)).toBe('line 1\nline 2\n')

  const forking = script(place, 'import rankzero\nrankzero.init().log({"loss": 9}, step=1)', 'fork.py')
  await ok('run', '--fork-from', 'better name', '--fork-step', '1', '--', PYTHON, forking)
  const mlflowId = run.replace('.', '_')
  for (const name of [mlflowId, `${mlflowId}-1`, `.claims/${mlflowId}`, 'other']) {
    fs.mkdirSync(join(place.dir, '.mlflow', name), { recursive: true })
  }
  await ok('rm', 'better name', '--yes')
  expect(fs.existsSync(dir)).toBe(false)
  expect(filesBelow(join(place.dir, '.mlflow')).sort()).toEqual(['.claims', 'other'])
  expect(filesBelow(place.dir).filter((name) => /\.removed|key-\w+\.json/.test(name))).toEqual([])
  for (let pass = 0; pass < 2; pass++) await ok('artifacts', 'gc', '--grace', '0', '--strays')
  await ok('artifacts', 'get', 'net:1', '--out', join(place.root, 'out'))
  expect(fs.readFileSync(join(place.root, 'out/weights'), 'utf8')).toBe('the weights')
  expect([...read('latest', { dir: place.dir }).points('loss')].map(({ value }) => value)).toEqual([1, 9])
})

const CRASHING = `
import os, time, rankzero
run = rankzero.init()
run.log({"loss": 1})
time.sleep(600)
`

it('reports the undelivered data of a killed job, and frees its journal and key', async () => {
  place.start(['run', '--key', 'job', '--', PYTHON, script(place, CRASHING)], envOf(place))
  const { run } = await until('a point', 60_000, () =>
    place.picture()?.books.admitted ? place.picture() : null,
  )
  await until('the end of all processes', 60_000, () => {
    const left = place.processes()
    // Stopped first, so that none of them reacts to the death of another.
    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of left) kill(pid, signal)
    return left.length === 0 && statusOf(run).state === 'interrupted'
  })
  const journals = () => place.shmFiles().filter((name) => name.endsWith('.jnl'))
  const holders = () => filesBelow(place.locks).filter((name) => name.endsWith('.json'))
  // The journals are the trainer's and the supervisor's.
  expect([journals().length, holders().length > 0]).toEqual([2, true])
  const asked = await place.run(['rm', run])
  expect(asked.code).toBe(2)
  expect(asked.stderr).toMatch(/undelivered data[^]*--yes/)
  expect(place.runs()).toEqual([run])
  expect(JSON.parse(await ok('rm', run, '--yes', '--json'))).toMatchObject({ run, undelivered: true })
  expect([place.runs(), journals(), holders()]).toEqual([[], [], []])
})

const ON_A_TERMINAL = `
import os, pty, subprocess, sys
master, slave = pty.openpty()
os.write(master, sys.argv[1].encode() + b"\\n")
sys.exit(subprocess.run(sys.argv[2:], stdin=slave).returncode)
`

it('asks on a terminal, and deletes only after a yes', async () => {
  const { run } = await makeRun(place, 'asked')
  const answer = (text: string) =>
    place.run([PYTHON, '-c', ON_A_TERMINAL, text, process.execPath, place.cli, 'rm', run])
  expect(await answer('')).toMatchObject({ code: 1, stderr: expect.stringContaining('[y/N]') as string })
  expect(place.runs()).toEqual([run])
  expect((await answer('y')).code).toBe(0)
  expect(place.runs()).toEqual([])
})

const FROM_PYTHON = `
import json, rankzero
run = rankzero.read()
run.rename("--name é")
run.tag("-x", "y")
run.tag("y", remove=True)
run.note("why")
run.archive()
seen = [run.name, run.tags, run.notes, run.archived]
run.archive(undo=True)
for name in ("x" * 300, "x" * 300000, "a\\0b", None):
    try:
        run.rename(name)
    except rankzero.RankzeroError as error:
        seen.append(error.code)
print(json.dumps([*seen, run.archived]))
run.delete()
`

it('offers the same from Python', async () => {
  await makeRun(place, 'python')
  const seen: unknown = JSON.parse(await ok(PYTHON, script(place, FROM_PYTHON)))
  expect(seen).toEqual(['--name é', ['-x'], 'why', true, 'USAGE', 'USAGE', 'USAGE', 'USAGE', false])
  expect(place.runs()).toEqual([])
})

it('keeps edits when an import rebuilds the run, and restores the logged name', async () => {
  const found = await makeRun(place, 'grown')
  const { name } = statusOf(found.run)
  await editRun(found, { name: 'mine', notes: 'password=0123456789abcdefXYZ', archived: true })
  expect((await makeRun(place, 'grown', 9)).result).toBe('updated')
  expect(statusOf('mine')).toMatchObject({ name: 'mine', notes: 'password=***', archived: true })
  expect(await editRun(found, { name: '', notes: '' })).toMatchObject({ name, notes: null, archived: true })
})

it('refuses invalid edits, and does not overwrite a damaged file', async () => {
  const found = await makeRun(place, 'invalid')
  const many = Array.from({ length: 101 }, (_, n) => `t${n}`)
  for (const change of [
    { name: 'a\nb' },
    { notes: 'x'.repeat(10_001) },
    { addTags: [' '] },
    { addTags: many },
  ]) {
    await expect(editRun(found, change)).rejects.toMatchObject({ code: 'USAGE' })
  }
  expect(fs.readdirSync(found.dir).filter((name) => name.startsWith('edits'))).toEqual([])
  fs.writeFileSync(join(found.dir, 'edits.json'), '{"name": "cut')
  await expect(editRun(found, { name: 'b' })).rejects.toMatchObject({ code: 'DAMAGED' })
  const { code, stderr } = await place.run(['status', found.run])
  expect([code, stderr]).toEqual([0, expect.stringContaining('edits.json')])
})

it('refuses an empty word, and prefers a name to a part of another ID', async () => {
  const [first, second] = [await makeRun(place, 'first'), await makeRun(place, 'second')]
  const word = first.run.slice(-4)
  expect(findTarget(place.dir, word).run).toBe(first.run)
  await editRun(second, { name: word })
  expect(findTarget(place.dir, word).run).toBe(second.run)
  expect(() => findTarget(place.dir, '')).toThrow('RUN is empty')
})

it('follows no symbolic link, and deletes no directory that is not a run', async () => {
  const [remover, found] = [new Remover([place.locks]), await makeRun(place, 'linked')]
  const outside = join(place.root, 'outside')
  fs.mkdirSync(outside)
  fs.writeFileSync(join(outside, 'status.json'), '{}')
  expect(() => remover.check(findTarget(place.dir, outside))).toThrow('is not a run directory')
  fs.symlinkSync(found.dir, join(place.dir, 'best'))
  expect(await remover.remove(findTarget(place.dir, 'best'))).toMatchObject({ linkTo: found.dir })
  expect(statusOf(found.run).state).toBe('ended')
  fs.symlinkSync(outside, join(found.dir, 'data'))
  await remover.remove(found)
  expect([place.runs(), fs.readdirSync(outside)]).toEqual([[], ['status.json']])
})

it('keeps a run while a fork copies its history, and waits for its lock', async () => {
  const [parent, fork] = [await makeRun(place, 'parent'), await makeRun(place, 'fork')]
  const status = readStatus(fork.dir)!
  writeStatus(fork.dir, { ...status, state: 'live', fork: { run: parent.run, step: 1, state: 'copying' } })
  await expect(new Remover([]).remove(parent)).rejects.toThrow('still copying')
  writeStatus(fork.dir, status)
  const lock = tryLock(fencePath(parent.dir))!
  const removal = new Remover([]).remove(parent)
  await new Promise(setImmediate)
  expect(place.runs()).toContain(parent.run)
  lock.release()
  await removal
  expect(place.runs()).toEqual([fork.run])
})
