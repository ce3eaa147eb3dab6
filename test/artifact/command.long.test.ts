/** `rankzero artifacts`, as people type it. */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync,
} from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { keep, storeOf } from '../../lib/artifact/index.ts'
import { layOut } from '../../lib/artifact/store/lay-out.ts'
import { temporaryPath } from '../../lib/base/temporary.ts'
import { filesIn } from '../../lib/artifact/oci/manifests.ts'
import { createRunDirectory, writeStatus } from '../../lib/ledger/run-directory.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { runCommand } from '../../lib/cli/commands.ts'
import { EXIT } from '../../lib/base/errors.ts'
import { REGISTRY_BUSY_MS } from '../../lib/artifact/limits.ts'
import { artifacts } from '../../lib/read.ts'
import { scratch } from '../journal/helpers.ts'
import { python } from '../python/kit.ts'
import { CLI } from '../scenario/harness.ts'
import { open, said, type Opened } from './kit.ts'

interface Said {
  status: number
  out: string
  err: string
}

/** In this process: one of its own for each would take longer than all else here. */
async function ask(dir: string, ...words: string[]): Promise<Said> {
  const [out, err] = [process.stdout, process.stderr].map((stream) => {
    const said: string[] = []
    const write = vi.spyOn(stream, 'write').mockImplementation((text) => said.push(String(text)) > 0)
    return { said, write }
  })
  try {
    const status = await runCommand(['artifacts', ...words, '--dir', dir])
    return { status, out: out!.said.join(''), err: err!.said.join('') }
  } finally {
    out!.write.mockRestore()
    err!.write.mockRestore()
  }
}

async function json(dir: string, ...words: string[]): Promise<unknown[]> {
  const { out } = await ask(dir, ...words, '--json')
  return out.trim().split('\n').map((line) => JSON.parse(line) as unknown)
}

/** Two versions of a net, the second made from a data set. */
function twoVersions(): Opened {
  const opened = open()
  const { registry, file } = opened
  registry.commit(said([file('x.csv', '1,2')], { name: 'digits', type: 'dataset' }))
  registry.commit(said([file('a/net.pt', 'one'), file('a.json', '{}'), file('old', 'x')]))
  registry.commit(said([file('a/net.pt', 'other'), file('a.json', '{}'), file('new', 'y')],
    { step: 2, run: 'r2', used: ['digits:1', 's3://b/c'] }))
  registry.close()
  return opened
}

describe('artifacts', () => {
  it('list, alias, tag, diff, lineage and audit say what is there', async () => {
    const { dir } = twoVersions()
    expect((await ask(dir, 'alias', 'net:1', 'production')).out).toBe('net:production now points to net:1\n')
    expect((await ask(dir, 'tag', 'net:production', 'by=ann', 'ok=yes')).out).toBe('net:1  by=ann, ok=yes\n')
    expect((await ask(dir, 'list', 'net')).out)
      .toMatch(/net:1 +production .*by=ann, ok=yes\nnet:2 +latest .*loss 0.5\n$/)
    expect(await json(dir, 'list'))
      .toMatchObject([{ group: 'net', versions: 2 }, { group: 'digits', versions: 1 }])
    expect((await ask(dir, 'diff', 'net:1', 'net')).out)
      .toBe('- old  1 B\n+ new  1 B\n~ a/net.pt  3 B → 5 B\n1 file unchanged\n')
    expect((await ask(dir, 'lineage', 'digits')).out).toContain('used by\n  net:2  (run r2)\n')
    expect(await json(dir, 'lineage', 'net'))
      .toMatchObject([{ madeFrom: [{ what: 'digits:1' }, { what: 's3://b/c' }] }])
    expect(await json(dir, 'audit')).toMatchObject([{ what: 'alias' }, { what: 'tag' }, { detail: 'ok=yes' }])
  })

  it('are the same from Node and from Python', async () => {
    const { dir } = twoVersions()
    const node = artifacts({ dir })
    expect(node.alias('net:1', 'production')).toEqual(node.find('net:production'))
    expect(node.tag('net', { a: 'b', c: null }).tags).toEqual({ a: 'b' })
    expect(readFileSync(join(node.get('net:1', join(dir, 'node')).out, 'old'), 'utf8')).toBe('x')
    const ours = [node.list({ name: 'net' }), node.diff('net:1', 'net'), node.lineage('net')]
    const [versions, diff, lineage, files, ...rest] = JSON.parse(python(`
import json, os, rankzero
a = rankzero.artifacts(${JSON.stringify(dir)})
def code(call):
    try:
        call()
    except rankzero.RankzeroError as error:
        return error.code
print(json.dumps([
    a.list("net"), a.diff("net:1", "net"), a.lineage("net"),
    os.listdir(a.get("net:2", ${JSON.stringify(dir)} + "/py")),
    a.gc(["net: last 1"], dry_run=True)["versions"][1]["why"], code(lambda: a.alias("none", "x")),
    a.tag("net:2", {"a": None})["tags"], len(a.audit()),
]))`)) as unknown[]
    expect([versions, diff, lineage]).toEqual(ours)
    expect(new Set(files as string[])).toEqual(new Set(['a', 'a.json', 'new']))
    expect(rest).toEqual([['alias production'], 'NO_SUCH_ARTIFACT', {}, 4])
  })

  it('what is not there, or cannot be, has its exit status', async () => {
    const { dir } = twoVersions()
    const wrong: [string[], number, string][] = [
      [['list', 'nte'], EXIT.noSuchRun, 'available artifacts: digits, net'],
      [['get', 'net:7', '--out', join(dir, 'x')], EXIT.noSuchRun, 'net has versions 1, 2'],
      [['alias', 'net:1', 'latest'], EXIT.usage, 'reserved for the newest'],
      [['tag', 'net:1', 'ok'], EXIT.usage, 'KEY=VALUE'],
      [['gc', '--keep', 'net: lst 5'], EXIT.usage, 'valid examples: last 5'],
    ]
    for (const [words, status, why] of wrong) {
      const done = await ask(dir, ...words)
      expect([done.status, done.out]).toEqual([status, ''])
      expect(done.err).toContain(why)
    }
    expect(await ask(join(dir, 'none'), 'list')).toMatchObject({ status: EXIT.noSuchRun })
  })
})

describe('a disk without working locks', () => {
  it('is named at once, with what to do', async () => {
    const { dir } = twoVersions()
    const library = join(scratch(), 'nolocks.so')
    const source = join(import.meta.dirname, '../lock/nolocks.c')
    execFileSync('cc', ['-shared', '-fPIC', '-o', library, source, '-ldl'])
    const noLocks = { RZ_NOLOCKS: dir, RZ_NOLOCKS_ERRNO: String(constants.errno.ENOLCK) }
    const env = { ...process.env, LD_PRELOAD: library, ...noLocks }
    const begun = performance.now()
    const { status, stderr } = spawnSync(process.execPath,
      [CLI, 'artifacts', 'alias', 'net:1', 'best', '--dir', dir], { encoding: 'utf8', env })
    expect(status).toBe(1)
    expect(stderr).toMatch(/file system does not support locks.*\n.*--dir/)
    expect(performance.now() - begun).toBeLessThan(REGISTRY_BUSY_MS)
  })
})

describe('get', () => {
  it('gives back the same bytes, or nothing', async () => {
    const { dir, file } = twoVersions()
    const out = join(dir, 'out')
    // Of one that was killed: no process has this number.
    const left = temporaryPath(out).replace(`-${process.pid}-`, '-99999999-')
    mkdirSync(`${left}/a`, { recursive: true })
    expect(await ask(dir, 'get', 'net:1', '--out', out)).toMatchObject({ status: 0, err: '' })
    expect(existsSync(left)).toBe(false)
    const names = readdirSync(out, { recursive: true, encoding: 'utf8' })
    expect(new Set(names)).toEqual(new Set(['a', 'a.json', 'a/net.pt', 'old']))
    expect(readFileSync(join(out, 'a/net.pt'), 'utf8')).toBe('one')
    expect(await ask(dir, 'get', 'net:1', '--out', out)).toMatchObject({ status: EXIT.usage })
    rmSync(out, { recursive: true })
    mkdirSync(out)
    const { sha256 } = file('x', 'one')
    // The same size, so that only the digest tells.
    writeFileSync(join(storeOf(dir), sha256!), 'two')
    expect((await ask(dir, 'get', 'net:1', '--out', out)).err).toContain('does not match its digest')
    truncateSync(join(storeOf(dir), sha256!), 1)
    expect((await ask(dir, 'get', 'net:1', '--out', out)).err).toContain('the content of a/net.pt is missing')
    expect([readdirSync(out), readdirSync(dir).filter((name) => name.endsWith('.tmp'))]).toEqual([[], []])
  })
})

describe('a manifest from elsewhere', () => {
  it.each(['../out', '/etc/x', 'a/../../b', 'a//b', '.', 'a\\b'])('with path %s writes nothing', (path) => {
    const { dir, registry } = open()
    registry.close()
    const content = keep(dir, Buffer.from('x'))
    const layer = {
      mediaType: 'application/octet-stream', digest: `sha256:${content.sha256}`, size: 1,
      annotations: { 'org.opencontainers.image.title': path },
    }
    const { sha256 } = keep(dir, Buffer.from(JSON.stringify({ schemaVersion: 2, layers: [layer] })))
    expect(() => filesIn(dir, sha256)).toThrow(expect.objectContaining({ code: 'DAMAGED' }))
    const before = readdirSync(dir)
    expect(() => layOut(dir, [{ path, rank: 0, ...content }], join(dir, 'out')))
      .toThrow(expect.objectContaining({ code: 'DAMAGED' }))
    expect(readdirSync(dir)).toEqual(before)
  })
})

describe('gc', () => {
  it('knows the assets of runs, lets them go when told, and does not hurry while a run lives', async () => {
    const { dir, registry } = open()
    registry.close()
    const [used, stray] = [keep(dir, Buffer.from('asset')), keep(dir, Buffer.from('stray'))]
    const isThere = (): boolean[] => [used, stray].map(({ sha256 }) => existsSync(join(storeOf(dir), sha256)))
    const asset = { name: 'a', type: 'asset', step: null, host: 'h', rank: 0, ...used }
    const run = '20260101-000000.000-aaaaaa'
    const say = (state: string): void => {
      const status = unknown({ run, dir: join(dir, run) })
      writeStatus(join(dir, run), { ...status, state, assets: { count: 1, newest: [asset] } })
    }
    createRunDirectory(join(dir, run))
    say('live')
    expect((await ask(dir, 'gc', '--grace', '0')).err).toContain(`run ${run} is still live`)
    say('ended')
    expect((await ask(dir, 'gc', '--grace', '0')).out).toContain('5 B in 1 file not used by any version')
    expect(isThere()).toEqual([true, true])
    expect(await json(dir, 'gc', '--grace', '0', '--strays'))
      .toMatchObject([{ freed: { contents: 1, bytes: 5 } }])
    expect(isThere()).toEqual([true, false])
    expect(await json(dir, 'gc', '--grace', '0', '--assets-of', 'aaaaaa', '--dry-run'))
      .toMatchObject([{ freed: { contents: 1 } }])
    expect(isThere()).toEqual([true, false])
    await ask(dir, 'gc', '--grace', '0', '--assets-of', 'aaaaaa')
    expect(isThere()).toEqual([false, false])
    expect(await json(dir, 'audit')).toMatchObject([
      { what: 'free', name: 'stray', detail: `sha256:${stray.sha256}, 5 bytes` },
      { what: 'free', name: `asset of ${run}`, detail: `sha256:${used.sha256}, 5 bytes` },
    ])
  })
})
