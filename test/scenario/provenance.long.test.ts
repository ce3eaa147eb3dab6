/** What made a run, of real trainers in real repositories. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from './harness.ts'

let place: Place
afterEach(() => place?.dispose())

const WHO = ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org']
const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', [...WHO, ...args], { cwd, encoding: 'utf8' }).trim()

/** A repository with the program in it, committed. */
function repository(name: string, text: string): string {
  const dir = join(place.root, name)
  mkdirSync(dir)
  git(dir, 'init', '-q', '-b', 'main')
  writeFileSync(join(dir, 'train.py'), text)
  git(dir, 'add', '.')
  git(dir, 'commit', '-q', '-m', name)
  return dir
}

const TRAINER = `
import os, sys, rankzero
if os.environ["RANK"] == os.environ.get("T_ODD"):
    os.chdir(os.environ.pop("T_THERE")); del os.environ["T_ODD"]
    os.execv(sys.executable, [sys.executable, "train.py"])
run = rankzero.init()
run.log({"loss": 1}, step=0)
run.end()
`

const IMPORTING = `
import importlib, os, sys, rankzero, keys
sys.path.append(os.environ["LAB"])
import shared
net = importlib.import_module("models.wide net")
with rankzero.init() as run:
    import late
    run.log({"loss": net.WIDTH * shared.SCALE * 1 + late.BIAS}, step=0)
`

describe('what made a run', () => {
  it('is with it, also when it lasts no longer than a call, and once for all ranks', async () => {
    place = new Place()
    const dir = repository('net', TRAINER)
    writeFileSync(join(dir, 'train.py'), `${TRAINER}# better\n`)
    const words = ['train.py', '--lr', '1', '--api-key=hush-hush', '--token', 'hush']
    const done = await place.run(['run', '--nproc', '3', '--', PYTHON, ...words], envOf(place), dir)
    expect([done.code, done.stderr]).toEqual([0, expect.stringMatching(/^rankzero: run .*\n$/)])
    const { provenance, assets, dir: runDir } = place.status()
    expect(provenance).toMatchObject({
      command: `${PYTHON} train.py --lr 1 '--api-key=***' --token '***'`, directory: dir,
      commit: git(dir, 'rev-parse', 'HEAD'), branch: 'main', changed: 1,
      python: expect.stringMatching(/^3\./), packages: expect.any(Object),
      patch: expect.stringMatching(/^changes-[0-9a-f]{12}\.patch$/),
    })
    expect(provenance).not.toHaveProperty('differs')
    expect(assets).toBeUndefined()
    expect(readFileSync(join(runDir, provenance!.patch!), 'utf8')).toContain('\n+# better\n')
    expect((await place.run(['status'])).stdout).toMatch(/^code +[0-9a-f]{7} on main, 1 file changed$/m)
    const files = readdirSync(runDir, { recursive: true, encoding: 'utf8' })
      .filter((name) => /ledger|json|patch|\.log$/.test(name))
    for (const name of files) expect([name, readFileSync(join(runDir, name), 'latin1')])
      .toEqual([name, expect.not.stringContaining('hush')])
    expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  })

  it.each([[['run', '--']], [[]]])('has the commit of a checkout before exec: %j', async (wrap) => {
    place = new Place()
    const dir = repository('net', 'import rankzero; rankzero.init().log({"loss": 1})')
    git(dir, 'checkout', '-qb', 'other')
    git(dir, 'commit', '-qm', 'second', '--allow-empty')
    const line = 'sleep 1.1 && git checkout -q main && exec "$0" train.py'
    await place.run([...wrap, '/bin/sh', '-c', line, PYTHON], envOf(place), dir)
    await until('the end', 60_000, () => place.picture()?.state === 'ended')
    expect(place.status().provenance).toMatchObject({ commit: git(dir, 'rev-parse', 'main'), changed: 0 })
  })

  it('restores a package that ran with python -m, without a repository', async () => {
    place = new Place()
    const copy = join(place.root, 'copy')
    for (const folder of ['copy', 'net', 'net/cli']) mkdirSync(join(place.root, folder))
    script(place, '', 'net/__init__.py')
    script(place, 'WIDTH = 7', 'sizes.py')
    script(place, 'import rankzero, sizes; rankzero.init(); print(sizes.WIDTH)', 'net/cli/train.py')
    const command = [PYTHON, '-m', 'net.cli.train']
    await place.run(['run', '--', ...command], envOf(place))
    const { provenance, dir } = place.status()
    git(copy, 'apply', join(dir, provenance!.patch!))
    expect(await place.run(command, envOf(place), copy)).toMatchObject({ code: 0, stdout: '7\n' })
  })

  it('is enough to restore the code in an empty directory, with the same results', async () => {
    place = new Place()
    const dir = repository('net', IMPORTING)
    const files = {
      'net/train.py': IMPORTING.replace('* 1', '* 7'), 'net/models/wide net.py': 'WIDTH = 64',
      'net/models/__init__.py': '', 'net/late.py': 'BIAS = 3\r\n', 'net/unused.py': 'x = 1\n',
      'net/keys.py': 'api_key = "hush-hush-hush-1234"\n', 'lab/shared.py': 'SCALE = 5\n',
    }
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(place.root, name)), { recursive: true })
      writeFileSync(join(place.root, name), text)
    }
    const train = async (name: string, code: string, lab: string): Promise<void> => {
      const command = ['run', '--name', name, '--', PYTHON, join(code, 'train.py')]
      const done = await place.run(command, { ...envOf(place), LAB: lab })
      expect(done.code, done.stderr).toBe(0)
    }
    await train('original', dir, join(place.root, 'lab'))
    const { provenance, dir: runDir } = place.status()
    expect(provenance!.leftOut).toEqual([{ path: 'keys.py', why: 'a line may contain a secret' }])
    expect((await place.run(['status'])).stdout).toMatch(/1 file changed, .*; not saved: keys.py/)
    const copy = join(place.root, 'copy')
    git(place.root, 'clone', '-q', dir, copy)
    git(copy, 'checkout', '-q', provenance!.commit!)
    git(copy, 'apply', '--whitespace=nowarn', join(runDir, provenance!.patch!))
    expect(readdirSync(copy).sort()).toEqual(['.git', '_outside', 'late.py', 'models', 'train.py'])
    expect(readFileSync(join(copy, 'late.py'), 'utf8')).toBe(files['net/late.py'])
    writeFileSync(join(copy, 'keys.py'), '')
    await train('restored', copy, join(copy, '_outside', place.root, 'lab'))
    expect(place.rows()).toMatchObject([{ value: 64 * 5 * 7 + 3 }])
    expect((await place.run(['compare', 'original', 'restored', '--check'])).code).toBe(0)
  })

  it('gives the diff between two runs, across commits and uncommitted changes', async () => {
    place = new Place()
    const code = (lr: number, width: number) =>
      `import rankzero\nLR = ${lr}\nWIDTH = ${width}\nrankzero.init()\n`
    const dir = repository('net', code(1, 1))
    const train = async (name: string, ...flags: string[]) =>
      place.run(['run', '--name', name, ...flags, '--', PYTHON, 'train.py'], envOf(place), dir)
    writeFileSync(join(dir, 'train.py'), code(2, 1))
    await train('a')
    writeFileSync(join(dir, 'train.py'), code(1, 5))
    git(dir, 'commit', '-qam', 'wider')
    await train('b')
    await train('unknown', '--no-provenance')
    const diff = (...runs: string[]) => place.run(['compare', '--diff', ...runs])
    expect((await diff('a', 'b')).stdout.match(/^[-+]\w.*/gm)).toEqual([
      '-LR = 2',
      '-WIDTH = 1',
      '+LR = 1',
      '+WIDTH = 5',
    ])
    expect(await diff('a', 'a')).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringContaining('same'),
    })
    expect((await diff('a', 'unknown')).stderr).toContain('has stored no code')
    expect(git(dir, 'status', '--porcelain')).toBe('')
    renameSync(dir, `${dir}-moved`)
    expect((await diff('a', 'b')).stderr).toContain('cannot find commit')
    expect((await place.run(['compare', '--diff', 'a', 'b'], {}, `${dir}-moved`)).stdout).toContain(
      '+WIDTH = 5',
    )
  })

  it('has the same variables in both clients, redacted, and compare shows those that differ', async () => {
    place = new Place()
    const recorded = {
      NCCL_DEBUG: 'INFO',
      PYTHONHASHSEED: '1',
      XLA_FLAGS: 'x'.repeat(1001),
      TORCH_HUB_TOKEN: 'hush-4f9a8b7c6d5e4f3a',
    }
    const env = { ...envOf(place), ...recorded, CUDA_VISIBLE_DEVICES: '0', MY_SETTING: '1' }
    const client = JSON.stringify(join(import.meta.dirname, '../../dist/index.js'))
    const python = [PYTHON, '-c', 'import rankzero; rankzero.init()']
    await place.run(['run', '--name=py', '--', ...python], env)
    await place.run(['run', '--name=js', '--', process.execPath, '-e', `require(${client}).init()`], env)
    await place.run(['run', '--name=quiet', '--', ...python], { ...env, NCCL_DEBUG: 'WARN' })
    const [py, js] = ['py', 'js'].map((name) => place.status(name).provenance!.variables!)
    expect(py).toEqual(js)
    expect(py).toMatchObject({ ...recorded, XLA_FLAGS: '…', TORCH_HUB_TOKEN: '***' })
    expect(Object.keys(py!).filter((name) => /VISIBLE|MY_/.test(name))).toEqual([])
    expect((await place.run(['compare', 'py', 'quiet'])).stdout).toMatch(
      /^variable +py +quiet\nNCCL_DEBUG +INFO +WARN\n\n/m,
    )
  })

  it('has the commit at the start of the process, and lists a file that was edited since', async () => {
    place = new Place()
    const dir = repository('net', `
import subprocess, time, rankzero
time.sleep(1.3)
open(__file__, "a").write("# edited")
subprocess.run(["git", *${JSON.stringify(WHO)}, "commit", "-qam", "later"], check=True)
rankzero.init().end()
`)
    const commit = git(dir, 'rev-parse', 'HEAD')
    await place.run(['run', '--', PYTHON, 'train.py'], envOf(place), dir)
    expect(place.status().provenance).toMatchObject({
      commit, branch: 'main', leftOut: [{ path: 'train.py', why: 'modified after the process started' }],
    })
  })

  it('has the modules of a Node script outside any repository', async () => {
    place = new Place()
    const main = `import { init } from '${join(place.cli, '../../index.js')}'\nimport './a.cjs'\n`
      + "const run = init()\nawait import('./b.mjs')\nawait run.end()\n"
    const files = { 'main.mjs': main, 'a.cjs': '// a\n', 'b.mjs': '// b\n' }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(place.root, name), text)
    await place.run(['run', '--', process.execPath, 'main.mjs'])
    const { provenance, dir } = place.status()
    const copy = join(place.root, 'copy')
    mkdirSync(copy)
    git(copy, 'apply', join(dir, provenance!.patch!))
    const restored = readdirSync(copy).map((name) => [name, readFileSync(join(copy, name), 'utf8')])
    expect(Object.fromEntries(restored)).toEqual(files)
  })

  it('names the rank that has another commit', async () => {
    place = new Place()
    const [dir, there] = [repository('net', TRAINER), repository('other', TRAINER)]
    const env = { ...envOf(place), T_ODD: '2', T_THERE: there }
    const done = await place.run(['run', '--nproc', '4', '--', PYTHON, 'train.py'], env, dir)
    expect(done.code, done.stderr).toBe(0)
    const { provenance } = place.status()
    const commit = git(there, 'rev-parse', 'HEAD')
    expect(provenance!.commit).toBe(git(dir, 'rev-parse', 'HEAD'))
    expect(provenance!.differs).toEqual([
      { fact: 'commit', ranks: '2', value: commit }, { fact: 'directory', ranks: '2', value: there },
    ])
    expect((await place.run(['status'])).stdout)
      .toContain(`rank 2 has a different commit: ${commit.slice(0, 7)}`)
  })

  it.each([
    [['--no-provenance'], {}], [[], { RANKZERO_PROVENANCE: 'no' }],
  ])('is not looked for with %j %j', async (flags, more) => {
    place = new Place()
    const dir = repository('net', TRAINER)
    const env = { ...envOf(place), ...more }
    const done = await place.run(['run', ...flags, '--nproc', '1', '--', PYTHON, 'train.py'], env, dir)
    expect(done.code, done.stderr).toBe(0)
    expect(place.status()).not.toHaveProperty('provenance')
    const ledger = join(place.dir, place.runs()[0]!, 'ledger.sqlite')
    expect(readFileSync(ledger, 'latin1')).not.toContain('runtime')
  })

  it('is there without rankzero run, and for a trainer in Node', async () => {
    place = new Place()
    const path = script(place, TRAINER)
    const alone = await place.run([PYTHON, path], { ...envOf(place), T_ODD: '', RANK: '0', WORLD_SIZE: '1' })
    expect(alone.code, alone.stderr).toBe(0)
    await until('its end', 60_000, () => place.picture()?.state === 'ended')
    expect(place.status().provenance).toMatchObject({ command: `${PYTHON} ${path}`, directory: place.root })
    const trainer = join(import.meta.dirname, 'trainer.js')
    const done = await place.run(['run', '--', process.execPath, trainer], { T_STEPS: '3' })
    expect(done.code, done.stderr).toBe(0)
    expect(place.status().provenance).toMatchObject({
      node: process.versions.node, directory: place.root, command: `${process.execPath} ${trainer}`,
    })
    expect(existsSync(join(place.root, '.git'))).toBe(false)
  })
})
