/** Real repositories of every kind that a trainer may stand in, asked by the real git. */
import { execFileSync, spawn } from 'node:child_process'
import {
  chownSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { factsOf, NO_CHANGES } from '../../lib/agent/provenance/core-patch.ts'
import { packagesOfLock, packagesOfNames } from '../../lib/agent/provenance/core-provenance.ts'
import {
  changesOf as rawChangesOf, commandOf, commitOf, gpusOf, nodePackages, pythonPackages,
} from '../../lib/agent/provenance/provenance-source.ts'
import { PATCH_BYTES_MAX } from '../../lib/agent/limits.ts'
import { withSources } from '../../lib/agent/provenance/sources.ts'

let root = ''
const said: string[] = []
const say = (line: string): void => void said.push(line)

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'rz-git-'))
  said.length = 0
})
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true, force: true })
})

const changesOf = (dir: string) => rawChangesOf(dir).then((changes) => changes && factsOf(changes))

const WHO = ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org', '-c', 'protocol.file.allow=always']
const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', [...WHO, ...args], { cwd, encoding: 'utf8', stdio: 'pipe' }).trim()

/** With train.py committed on main. */
function repository(name = 'net'): string {
  const dir = join(root, name)
  mkdirSync(dir)
  git(dir, 'init', '-q', '-b', 'main')
  writeFileSync(join(dir, 'train.py'), 'lr = 1\n')
  git(dir, 'add', '.')
  git(dir, 'commit', '-q', '-m', 'first')
  return dir
}

const headOf = (dir: string): string => git(dir, 'rev-parse', 'HEAD')

/** Every file below, with its size and time. */
const filesOf = (dir: string): string[] => readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()
  .map((name) => {
    const { size, mtimeNs } = statSync(join(dir, name), { bigint: true })
    return `${name} ${size} ${mtimeNs}`
  })

describe('a repository', () => {
  test('unchanged: commit, branch, remote without its password', async () => {
    const dir = repository()
    git(dir, 'remote', 'add', 'upstream', 'https://ada:pw@example.org/net.git')
    expect(await commitOf(dir, say))
      .toEqual({ commit: headOf(dir), branch: 'main', remote: 'https://***@example.org/net.git' })
    expect(await changesOf(dir)).toEqual({ facts: { changed: 0 }, patch: null })
    expect(said).toEqual([])
  })

  test('changed: the patch makes the same files of the commit, whatever their encoding', async () => {
    const dir = repository()
    writeFileSync(join(dir, 'old.txt'), 'x\n')
    writeFileSync(join(dir, 'data.bin'), '\0')
    git(dir, 'add', '.')
    git(dir, 'commit', '-q', '-m', 'second')
    writeFileSync(join(dir, 'train.py'), Buffer.from('lr = 2  # Z\xfcrich', 'latin1'))
    rmSync(join(dir, 'old.txt'))
    writeFileSync(join(dir, 'data.bin'), '\0\0')
    writeFileSync(join(dir, 'staged.py'), 'x = 1\n')
    git(dir, 'add', 'staged.py')
    writeFileSync(join(dir, 'new.py'), '')
    mkdirSync(join(dir, 'rankzero'))
    writeFileSync(join(dir, 'rankzero', 'x'), '')
    const { facts, patch } = (await changesOf(dir))!
    expect(facts).toEqual({
      changed: 4, untracked: ['new.py'], leftOut: [{ path: 'data.bin', why: 'binary or too large' }],
    })
    const copy = join(root, 'copy')
    git(root, 'clone', '-q', dir, copy)
    execFileSync('git', ['apply'], { cwd: copy, input: patch! })
    const digests = (at: string): string => git(at, 'hash-object', 'train.py', 'staged.py')
    expect(digests(copy)).toBe(digests(dir))
    expect(readdirSync(copy).sort()).toEqual(['.git', 'data.bin', 'staged.py', 'train.py'])
    expect(String(patch)).toContain('# left out: data.bin: binary or too large')
  })

  test('what may be secret is named, and not kept', async () => {
    const dir = repository()
    for (const name of ['.env', 'config.yaml', 'model.py']) writeFileSync(join(dir, name), 'a: 1\n')
    git(dir, 'add', '.')
    writeFileSync(join(dir, '.env'), 'COLOUR=hush-blue\n')
    writeFileSync(join(dir, 'config.yaml'), 'password: hush-hush\n')
    writeFileSync(join(dir, 'model.py'), 'layers = 4\n')
    const text = String((await changesOf(dir))!.patch)
    expect(text).toMatch(/^# left out: \.env: .*\n# left out: config\.yaml: .*\ndiff --git a\/model\.py /)
    expect(text).toContain('+layers = 4')
    expect(text).not.toContain('hush')
  })

  test('nothing is written into it, also where git would renew its index', async () => {
    const dir = repository()
    utimesSync(join(dir, 'train.py'), 1, 1)
    const before = filesOf(dir)
    await commitOf(dir, say)
    expect((await changesOf(dir))!.facts).toEqual({ changed: 0 })
    expect(filesOf(dir)).toEqual(before)
  })

  test('no program that it names is started', async () => {
    const dir = repository()
    const trap = join(root, 'trap')
    const call = `touch ${trap}; cat`
    const traps = ['core.fsmonitor', 'diff.external', 'core.pager', 'diff.x.textconv', 'diff.x.command']
    for (const name of traps) git(dir, 'config', name, call)
    writeFileSync(join(dir, '.gitattributes'), '*.py diff=x\n')
    writeFileSync(join(dir, 'train.py'), 'lr = 3\n')
    await commitOf(dir, say)
    expect(String((await changesOf(dir))!.patch)).toContain('+lr = 3')
    expect(readdirSync(root)).toEqual(['net'])
  })

  test.each(['clean', 'process'])('no %s filter, hook or program of a submodule is started', async (kind) => {
    const [dir, library] = [repository(), repository('library')]
    const sub = join(dir, 'sub')
    git(dir, 'submodule', '--quiet', 'add', library, 'sub')
    writeFileSync(join(dir, 'same.py'), 'x = 1\n')
    git(dir, 'add', '.')
    git(dir, 'commit', '-q', '-m', 'second')
    const call = `touch ${join(root, 'trap')}; exit 1`
    writeFileSync(join(dir, '.git/hooks/post-index-change'), `#!/bin/sh\n${call}\n`, { mode: 0o755 })
    git(dir, 'config', 'diff.submodule', 'diff')
    for (const [at, name] of [[dir, 'Strip.v2'], [sub, 'other']] as const) {
      git(at, 'config', `filter.${name}.${kind}`, call)
      git(at, 'config', `filter.${name}.required`, 'true')
      writeFileSync(join(at, '.gitattributes'), `*.py filter=${name}\n`)
      writeFileSync(join(at, 'train.py'), 'lr = 3\n')
    }
    utimesSync(join(dir, 'same.py'), 1, 1)
    await commitOf(dir, say)
    const { facts, patch } = (await changesOf(dir))!
    expect([facts.changed, String(patch)]).toEqual([2, expect.stringContaining('+++ b/sub/train.py')])
    expect(readdirSync(root).sort()).toEqual(['library', 'net'])
  })

  test.each([false, true])('an edited submodule is restored, if committed: %s', async (isCommitted) => {
    const [dir, library] = [repository(), repository('library')]
    git(dir, 'submodule', '--quiet', 'add', library, 'third party')
    git(dir, 'commit', '-q', '-m', 'second')
    mkdirSync(join(dir, 'scripts'))
    expect((await changesOf(dir))!.facts).toEqual({ changed: 0 })
    writeFileSync(join(dir, 'third party/train.py'), 'lr = 3\n')
    if (isCommitted) git(join(dir, 'third party'), 'commit', '-qam', 'local')
    const copy = join(root, 'copy')
    git(root, 'clone', '-q', dir, copy)
    expect((await changesOf(copy))!.facts).toEqual({ changed: 0 })
    git(copy, 'submodule', '--quiet', 'update', '--init')
    execFileSync('git', ['apply'], { cwd: copy, input: (await changesOf(join(dir, 'scripts')))!.patch! })
    expect(readFileSync(join(copy, 'third party/train.py'), 'utf8')).toBe('lr = 3\n')
  })

  test.each([
    ['true', undefined],
    ['echo local.py >.gitignore', 'ignored by git'],
    ['echo "*.py" >.gitignore', undefined],
    ['echo local.py >.gitignore; mv my/local.py ../far.py; ln -s ../../far.py my/local.py', 'ignored by git'],
    ['git init -q my; echo local.py >my/.gitignore', 'ignored by git'],
    ['git init -q my; chown -R 4242 my', 'git cannot check whether it is ignored'],
    ['chmod 600 my/local.py', 'readable only by its owner'],
    ['chmod 600 my/local.py; rm -rf .git', 'readable only by its owner'],
    ['chmod 600 my/local.py main.py', undefined],
    ['chmod 640 my/local.py', undefined],
  ])('an imported file after `%s` is left out as: %s', async (command, why) => {
    const dir = repository()
    execFileSync('sh', ['-c', `mkdir my; echo a=1 >main.py; echo b=2 >my/local.py; ${command}`], { cwd: dir })
    const script = join(dir, 'main.py')
    const changes = await withSources(NO_CHANGES, dir, [script, join(dir, 'my/local.py')], { script })
    const { facts, patch } = factsOf(changes)
    expect([facts.leftOut?.[0]?.why, patch!.includes('a=1'), patch!.includes('b=2')])
      .toEqual([why, true, !why])
  })

  test('with a filter that cannot be turned off has no patch', async () => {
    const dir = repository()
    git(dir, 'config', 'filter.a=b.clean', `touch ${join(root, 'trap')}; cat`)
    writeFileSync(join(dir, '.gitattributes'), '*.py filter=a=b\n')
    writeFileSync(join(dir, 'train.py'), 'lr = 3\n')
    expect(await changesOf(dir)).toBeNull()
    expect(readdirSync(root)).toEqual(['net'])
  })

  test('that is a partial clone fetches nothing', async () => {
    const origin = repository()
    git(origin, 'config', 'uploadpack.allowFilter', 'true')
    git(root, 'clone', '-q', '--no-checkout', '--filter=blob:none', `file://${origin}`, 'partial')
    const dir = join(root, 'partial')
    git(dir, 'config', 'remote.origin.uploadpack', `touch ${join(root, 'trap')}; git-upload-pack`)
    expect((await changesOf(dir))!.patch).toBeNull()
    expect(readdirSync(root).sort()).toEqual(['net', 'partial'])
  })

  test('variables of a hook lead to no other', async () => {
    const [dir, other] = [repository(), repository('other')]
    vi.stubEnv('GIT_DIR', join(other, '.git'))
    vi.stubEnv('GIT_WORK_TREE', other)
    writeFileSync(join(dir, 'train.py'), 'lr = 4\n')
    const found = await commitOf(dir, say)
    const changes = await changesOf(dir)
    vi.unstubAllEnvs()
    expect([found?.commit, changes?.facts.changed]).toEqual([headOf(dir), 1])
  })
})

describe('a place', () => {
  test('without a repository, or that is gone, has no commit, and nothing is said', async () => {
    expect([await commitOf(root, say), await commitOf(join(root, 'gone'), say)]).toEqual([null, null])
    expect((await changesOf(root))?.facts ?? {}).toEqual({})
    expect(said).toEqual([])
  })

  test('with a repository that has no commit yet', async () => {
    git(root, 'init', '-q', '-b', 'main')
    writeFileSync(join(root, 'train.py'), '')
    expect(await commitOf(root, say)).toEqual({ commit: null, branch: 'main' })
    expect((await changesOf(root))!.facts).toEqual({ untracked: ['train.py'] })
  })

  test('in a bare clone, a shallow one, a worktree, a submodule, with a detached head', async () => {
    const dir = repository()
    const head = headOf(dir)
    git(root, 'clone', '-q', '--bare', dir, 'bare')
    git(root, 'clone', '-q', '--depth', '1', `file://${dir}`, 'shallow')
    git(dir, 'worktree', 'add', '-q', '-b', 'side', '../tree')
    const above = repository('above')
    git(above, 'submodule', '--quiet', 'add', dir, 'sub')
    git(join(root, 'shallow'), 'checkout', '-q', '--detach')
    for (const [name, branch, changed] of [
      ['bare', 'main', undefined], ['shallow', undefined, 0], ['tree', 'side', 0], ['above/sub', 'main', 0],
    ] as const) {
      const at = join(root, name)
      expect([name, await commitOf(at, say)]).toEqual([name, expect.objectContaining({ commit: head })])
      expect([name, (await commitOf(at, say))?.branch]).toEqual([name, branch])
      expect([name, (await changesOf(at))!.facts.changed]).toEqual([name, changed])
    }
    expect(said).toEqual([])
  })

  test('of another user is refused by git, which the log says', async () => {
    const dir = repository()
    for (const name of ['', '.git']) chownSync(join(dir, name), 4242, 4242)
    expect(await commitOf(dir, say)).toBeNull()
    expect(said).toEqual([expect.stringMatching(/so the commit is not recorded: fatal: .*dubious ownership/)])
  })

  test('in a folder that git does not know', async () => {
    const dir = repository()
    mkdirSync(join(dir, 'try/data'), { recursive: true })
    writeFileSync(join(dir, 'try/train.py'), '')
    expect((await changesOf(join(dir, 'try')))!.facts).toEqual({ changed: 0, untracked: ['./'] })
  })

  test('with a diff of many megabytes: the large files are listed, and the rest is kept', async () => {
    const dir = repository()
    const lines = (of: string): string => `${of}\n`.repeat(3 * PATCH_BYTES_MAX / (of.length + 1))
    for (const name of ['a.txt', 'b.txt']) writeFileSync(join(dir, name), lines('one'))
    git(dir, 'add', '.')
    git(dir, 'commit', '-q', '-m', 'data')
    for (const name of ['a.txt', 'b.txt']) writeFileSync(join(dir, name), lines('two'))
    writeFileSync(join(dir, 'train.py'), 'lr = 2\n')
    const { facts, patch } = (await changesOf(dir))!
    const leftOut = ['a.txt', 'b.txt'].map((path) => ({ path, why: 'too large' }))
    expect([facts, String(patch)]).toEqual([{ changed: 3, leftOut }, expect.stringContaining('+lr = 2')])
  })
})

describe('packages', () => {
  test('of Python, as its search path finds them', async () => {
    const [first, second] = [join(root, 'a b'), join(root, 'site')]
    for (const [dir, name] of [
      [first, 'torch-2.1.0+cu118.dist-info'], [second, 'torch-2.0.0.dist-info'],
      [second, 'Typing_Extensions-4.9.0.dist-info'], [second, 'old-1.0-py3.8.egg-info'], [second, 'numpy'],
    ] as const) mkdirSync(join(dir, name), { recursive: true })
    expect(await pythonPackages(['', first, '/gone/python311.zip', second])).toEqual({
      packages: { 'old': '1.0', 'torch': '2.1.0+cu118', 'typing-extensions': '4.9.0' },
    })
    expect(await pythonPackages([])).toBeNull()
    expect(packagesOfNames(['/x/no-version.txt', ''])).toEqual({})
  })

  test('of Node, from the nearest folder above', async () => {
    mkdirSync(join(root, 'node_modules'))
    mkdirSync(join(root, 'src'))
    writeFileSync(join(root, 'node_modules/.package-lock.json'), JSON.stringify({ packages: {
      'node_modules/b': { version: '2.0.0' }, 'node_modules/@a/a': { version: '1.0.0' },
      'node_modules/b/node_modules/c': { version: '3.0.0' },
    } }))
    expect(await nodePackages(join(root, 'src'))).toEqual({ packages: { '@a/a': '1.0.0', 'b': '2.0.0' } })
    expect([null, { packages: 1 }, []].map(packagesOfLock)).toEqual([null, null, null])
  })
})

test('GPUs are counted by model, as nvidia-smi names them', async () => {
  expect(await gpusOf()).toBeNull()
  const answer = Array(8).fill('535.104.05, NVIDIA H100 80GB HBM3').join('\n')
  writeFileSync(join(root, 'nvidia-smi'), `#!/bin/sh\ncat <<END\n${answer}\nEND\n`, { mode: 0o755 })
  vi.stubEnv('PATH', `${process.env['PATH']}:${root}`)
  expect(await gpusOf()).toEqual({ gpus: { 'NVIDIA H100 80GB HBM3': 8 }, gpuDriver: '535.104.05' })
})

test('the command of a process, without secrets and without its local rank', async () => {
  const program = 'console.log(1);setInterval(() => {}, 1000)'
  const child = spawn(process.execPath, [
    '-e', program, '--', 'a b', '--local-rank=3', '--hf-token', 'hush', '--lr=1',
  ])
  try {
    // Until then it may be what it was forked from.
    await new Promise((resolve) => child.stdout.once('data', resolve))
    const { command } = (await commandOf(child.pid!))!
    expect(command).toBe(`${process.execPath} -e '${program}' -- 'a b' --hf-token '***' --lr=1`)
  } finally {
    child.kill('SIGKILL')
  }
  expect(await commandOf(2 ** 22 + 1)).toBeNull()
})
