/** Two Unix users with different primary groups, and a third group in common, use one runs directory. */
import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { keep } from '../../lib/artifact/index.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { open, said } from './kit.ts'
import { withRegistry } from './versions.ts'

const [ALICE, BOB, OUTSIDER, TEAM] = [61_001, 61_002, 61_003, 61_000]

let place: Place
afterEach(() => place?.dispose())

function share(mode: number): void {
  place = new Place()
  chmodSync(place.root, 0o755)
  mkdirSync(place.shm)
  chmodSync(place.shm, 0o1777)
  mkdirSync(place.dir)
  chownSync(place.dir, 0, TEAM)
  chmodSync(place.dir, mode)
}

const umasks = new Map<number, string>()
afterEach(() => umasks.clear())

function as(uid: number, ...args: string[]) {
  const home = join(place.root, `home-${uid}`)
  mkdirSync(home, { recursive: true })
  chownSync(home, uid, uid)
  const command = args[0]!.startsWith('/') ? args : [process.execPath, place.cli, ...args]
  const groups = uid === OUTSIDER ? ['--clear-groups'] : ['--groups', `${TEAM}`]
  const env = { ...envOf(place), HOME: home, RANKZERO_LOCK_DIR: '', RANKZERO_SHM_DIR: `${place.shm}/${uid}` }
  return place.run([
    '/usr/bin/setpriv', '--reuid', `${uid}`, '--regid', `${uid}`, ...groups,
    '/bin/sh', '-c', `umask ${umasks.get(uid) ?? '022'}; exec "$@"`, 'sh', ...command,
  ], env, home)
}

const TRAIN = `
import os, pathlib, rankzero
run = rankzero.init(project="digits")
os.makedirs("ckpt/tokenizer")
pathlib.Path("ckpt/tokenizer/vocab").write_text("equal for both")
pathlib.Path("ckpt/frozen").write_bytes(bytes(9 << 20))
pathlib.Path("ckpt/head").write_text(str(os.getuid()))
run.asset(b"equal asset")
print(run.artifact("net", "ckpt", aliases=["best"]).wait(60))
print(pathlib.Path(run.use("net:1"), "head").read_text())
`

// Without the setgid bit and with umask 022, nothing is shared unless rankzero shares it.
it('both users log, use, get, move aliases and remove the versions of the other', async () => {
  share(0o775)
  const train = script(place, TRAIN)
  expect(await as(ALICE, 'run', '--', PYTHON, train)).toMatchObject({ stdout: `net:1\n${ALICE}\n` })
  expect(await as(BOB, 'run', '--', PYTHON, train)).toMatchObject({ stdout: `net:2\n${ALICE}\n` })
  // What a run has read stays for a day.
  withRegistry(place.dir, (registry) => {
    for (const run of place.runs()) registry.lease(run, [registry.find('net:1')!.digest], 0)
  })
  for (const [uid, ...args] of [
    [ALICE, 'get', 'net:best', '--out', 'got'], [ALICE, 'alias', 'net:2', 'production'],
    [BOB, 'gc', '--keep', 'net: last 1', '--grace', '0'],
  ] as const) expect(await as(uid, 'artifacts', ...args)).toMatchObject({ code: 0, stderr: '' })
  expect(readFileSync(join(place.root, `home-${ALICE}/got/head`), 'utf8')).toBe(`${BOB}`)
  const laidOut = readdirSync(join(place.dir, '.artifacts'), { recursive: true, encoding: 'utf8' })
  expect(laidOut.filter((path) => path.endsWith('head'))).toEqual([])
  expect((await as(OUTSIDER, '/bin/ls', join(place.dir, '.assets'))).stderr).toContain('Permission denied')
  for (const run of place.runs()) expect(statSync(join(place.dir, run, 'endpoint.json')).mode & 0o77).toBe(0)
}, 180_000)

it('contents keep to the umask of their writer, until another user logs the same bytes', async () => {
  share(0o2775)
  const store = join(place.dir, '.assets')
  const readable = (): string[] => readdirSync(store)
    .filter((name) => /^[0-9a-f]{64}$/.test(name) && (statSync(join(store, name)).mode & 0o044) !== 0)
    .map((name) => readFileSync(join(store, name), 'latin1').slice(0, 14)).sort()
  const train = script(place, TRAIN.replace('run.use("net:1")', 'run.use("net")'))
  for (const uid of [ALICE, BOB]) umasks.set(uid, '077')
  expect(await as(ALICE, 'run', '--', PYTHON, train)).toMatchObject({ stdout: `net:1\n${ALICE}\n` })
  expect(readable()).toEqual([])
  expect(await as(BOB, 'run', '--', PYTHON, train)).toMatchObject({ stdout: `net:2\n${BOB}\n` })
  expect(readable()).toEqual(['\0'.repeat(14), 'equal asset', 'equal for both'])
  expect(await as(ALICE, 'artifacts', 'get', 'net:1', '--out', 'got')).toMatchObject({ code: 0 })
  expect((await as(BOB, 'artifacts', 'get', 'net:1', '--out', 'got')).stderr).toContain('permission denied')
}, 180_000)

const ASSET = `import os; from rankzero._media.assets import keep; keep(os.environ["RANKZERO_DIR"], b"bytes")`

it('a private store stays private until its owner runs the command that the error gives', async () => {
  share(0o2775)
  const store = join(place.dir, '.assets')
  mkdirSync(store, 0o700)
  chownSync(store, ALICE, ALICE)
  expect((await as(ALICE, PYTHON, '-c', ASSET)).code).toBe(0)
  expect(statSync(store).mode & 0o777).toBe(0o700)
  const [, remedy] = /can share it: (.*)/.exec((await as(BOB, PYTHON, '-c', ASSET)).stderr)!
  expect(() => keep(place.dir, Buffer.from('a'))).toThrow(remedy)
  await as(ALICE, '/bin/bash', '-c', remedy!)
  expect(await as(BOB, PYTHON, '-c', ASSET)).toMatchObject({ code: 0, stderr: '' })
})

it("in a directory like /tmp, another user's store is not trusted", async () => {
  share(0o1777)
  await as(BOB, '/bin/sh', '-c', `mkdir -m 770 $RANKZERO_DIR/.assets && chgrp ${TEAM} $RANKZERO_DIR/.assets`)
  expect((await as(ALICE, PYTHON, '-c', ASSET)).stderr).toContain(`belongs to user ${BOB}, not to ${ALICE}`)
  expect(() => keep(place.dir, Buffer.from('a'))).toThrow(`belongs to user ${BOB}, not to 0`)
})

it('get reads a read-only store and fills a mount point', async () => {
  place = new Place()
  const { dir, registry, file } = open()
  registry.commit(said([file('model.pt', 'weights')]))
  registry.close()
  const { stdout, stderr } = await place.run(['/usr/bin/unshare', '-m', 'sh', '-ec', `
    mount --bind -o ro ${dir} ${dir}; mkdir volume; mount -t tmpfs volume volume
    ${process.execPath} ${place.cli} artifacts get net --dir ${dir} --out volume >/dev/null
    ls -A volume; cat volume/model.pt`])
  expect([stdout, stderr]).toEqual(['model.pt\nweights', ''])
})
