/** Projects that share a store and an artifact name. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { storeOf } from '../../lib/artifact/index.ts'
import { parseRule, type NewVersion } from '../../lib/artifact/registry.ts'
import { artifacts } from '../../lib/read.ts'
import { FIRST_PAGE } from '../../lib/ui/artifacts/core-paging.ts'
import { ArtifactData } from '../../lib/ui/artifacts/data.ts'
import type { RunSource } from '../../lib/ui/index.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { downgrade } from './format1.ts'
import { open, said } from './kit.ts'

/** net:1 and net:2 are of project a, net:3 and net:4 of b. Each project's first has the alias best. */
function shared() {
  const { dir, registry, file } = open()
  const commit = (text: string, more: Partial<NewVersion>): number =>
    registry.commit(said([file('w', text)], { run: text, ...more })).version
  commit('1', { project: 'a', aliases: ['best', 'production'] })
  commit('2', { project: 'a' })
  // The first commit of b upgrades the store.
  downgrade(dir)
  commit('3', { project: 'b', aliases: ['best'] })
  commit('4', { project: 'b' })
  return { dir, registry, commit }
}

it("resolves a bare name in the caller's project, or without one in the only project that has it", () => {
  const { dir, registry, commit } = shared()
  commit('5', { project: '/Users/ann@lab:x', name: 'deep/data' })
  const numbers = (project: string | undefined, ...references: string[]): unknown[] =>
    references.map((reference) => registry.find(reference, project)?.version ?? null)
  expect(numbers('a', 'net', 'net:best', 'net:3', 'b/net', 'b/net:best', 'b/net:1'))
    .toEqual([2, 1, 3, 4, 3, null])
  expect(numbers('b', 'net:latest', 'net:best', 'net:production')).toEqual([4, 3, null])
  expect(() => registry.find('deep/data', 'b')).toThrow('use /Users/ann@lab:x/deep/data')
  expect(numbers(undefined, 'deep/data')).toEqual([1])
  expect(numbers(undefined, 'net:2', 'net:production', '/Users/ann@lab:x/deep/data:1', 'c/net'))
    .toEqual([2, 1, 1, null])
  for (const project of [undefined, 'c']) {
    expect(() => artifacts({ dir, project }).find('net:best')).toThrow('use a/net:best or b/net:best')
  }
  expect(artifacts({ dir, project: 'a' }).list({ name: 'net' }).map(({ version }) => version)).toEqual([1, 2])
  expect(artifacts({ dir, project: 'b' }).alias('net', 'best')).toMatchObject({ version: 4 })
  expect(numbers(undefined, 'a/net:best', 'b/net:best')).toEqual([1, 4])
  expect(readFileSync(join(storeOf(dir), 'index.json'), 'utf8')).toMatch(/"a\/net:best".*"net:production"/)
})

it('makes a version of its own for a project that logs the files of another', () => {
  const { registry, commit } = shared()
  expect(commit('4', { project: 'a', run: 'other' })).toBe(5)
  expect(registry.find('net', 'a')).toMatchObject({ version: 5, project: 'a' })
})

it('applies retention to each project on its own, and keeps inputs from another project', () => {
  const { registry, commit } = shared()
  const options = { graceMs: 1000, who: '', lives: () => false, assets: new Set<string>() }
  const left = (project?: string): number[] => {
    registry.gc({ ...options, project, rules: [parseRule('*: last 1')] })
    return registry.list().map(({ version }) => version)
  }
  for (const text of ['5', '6']) commit(text, { project: 'a' })
  commit('7', { project: 'b', used: ['net:2'] })
  expect(left('b')).toEqual([1, 2, 3, 5, 6, 7])
  expect(left()).toEqual([1, 2, 3, 6, 7])
})

it('lists each project on its own in the dashboard', async () => {
  const data = new ArtifactData({ dir: shared().dir, list: () => [] } as unknown as RunSource)
  const ask = (show: 'overview' | 'name' | 'version', of: string) => data.answer({ ...FIRST_PAGE, show, of })
  expect(await ask('overview', '')).toMatchObject({ names: { rows: [{ name: 'b/net' }, { name: 'a/net' }] } })
  expect(await ask('name', 'a/net')).toMatchObject(
    { versions: { rows: [{ id: 'net:2', aliases: ['latest'] }, { id: 'net:1' }] }, history: { total: 2 } })
  expect(await ask('version', 'a/net:best')).toMatchObject({ id: 'net:1', metricsVerified: false })
  expect(await ask('version', 'b/net:latest')).toMatchObject({ id: 'net:4', metricsVerified: true })
  expect(await ask('version', 'net:latest')).toEqual({ problem: expect.stringContaining('ambiguous') })
})

it('gives runs in Python and Node the model of their own project, however that is set', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const dist = resolve(import.meta.dirname, '../../dist')
  const output = async (...argv: string[]): Promise<string> => {
    const { code, stdout, stderr } = await place.run(argv, envOf(place))
    expect(code, stderr).toBe(0)
    return stdout
  }
  await output(PYTHON, script(place, `import rankzero
for project in ("a", "b"):
    with rankzero.init(project=project) as run:
        run.artifact("ckpt", project.encode()).wait(60)`))
  const python = (options: string): string[] => [PYTHON, script(place, `import glob, rankzero
path = rankzero.init(${options}).use("ckpt:latest")
listed = rankzero.artifacts().list("ckpt")
print(open(glob.glob(path + "/*")[0]).read(), *[one["project"] for one in listed])`)]
  const node = (options: string): string[] => [process.execPath, script(place, `
import { readdirSync, readFileSync } from 'node:fs'
import { init } from '${dist}/index.js'
import { artifacts } from '${dist}/read.js'
const path = init(${options}).use('ckpt:latest')
const text = readFileSync(path + '/' + readdirSync(path)[0], 'utf8')
console.log(text, artifacts().find('ckpt').project)`, 'use.mjs')]
  expect([await output(...python('project="a"')), await output(...node('{ project: "a" }'))])
    .toEqual(['a a\n', 'a a\n'])
  const ambiguous = await place.run(['artifacts', 'get', 'ckpt', '--out', 'out'])
  expect([ambiguous.code, ambiguous.stderr]).toEqual([2, expect.stringContaining('a/ckpt')])
  expect(await output('artifacts', 'list', 'ckpt')).toMatch(/a\/ckpt:1 +latest.*\n.*b\/ckpt:2 +latest/)
  expect(await output('artifacts', 'lineage', 'ckpt', '--project', 'a')).toMatch(/^ckpt:1 /)
  place.env['RANKZERO_CONFIG'] = join(place.root, 'config.json')
  writeFileSync(place.env['RANKZERO_CONFIG'], '{ "project": "a" }')
  expect([await output(...python('')), await output(...node(''))]).toEqual(['a a\n', 'a a\n'])
})

it('gives a resumed run its own newest version, in each client and drop-in', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const dist = resolve(import.meta.dirname, '../../dist')
  const output = async (key: string, ...argv: string[]): Promise<string> => {
    const env = { ...envOf(place), RANKZERO_KEY: key, RANKZERO_RESUME: 'allow' }
    const { code, stdout, stderr } = await place.run(argv, env)
    expect(code, stderr).toBe(0)
    return stdout
  }
  const start = `import glob, json, pathlib, rankzero
def show(path): print(open(glob.glob(path + "/*")[0]).read())
`
  const python = (key: string, code: string) => output(key, PYTHON, script(place, start + code))
  // Each version precedes its state.
  await python(
    'a',
    `run = rankzero.init(project="p")
for epoch in range(4):
    run.log({"loss": 1}, step=epoch)
    run.artifact("ckpt", b"a%d" % epoch, step=epoch)
    pathlib.Path("state%d" % epoch).write_text(json.dumps(run.state_dict()))`,
  )
  await python('b', 'rankzero.init(project="p").artifact("ckpt", b"b")')
  await python(
    'a',
    `run = rankzero.init(project="p")
run.load_state_dict(json.load(open("state1")))
for epoch in (2, 3): run.log({"loss": 2}, step=epoch)`,
  )
  const native = 'show(rankzero.init(project="p").use("ckpt"))'
  expect(await python('c', native)).toBe('b\n')
  expect(await python('a', native)).toBe('a1\n')
  const wandb = `import rankzero.wandb as wandb
wandb.init(project="p")
show(wandb.use_artifact("team/p/ckpt:latest").download())`
  expect(await python('a', wandb)).toBe('a1\n')
  const comet = `import rankzero.comet as comet
comet.start(project_name="p").get_artifact("ckpt").download("comet")
show("comet")`
  expect(await python('a', comet)).toBe('a1\n')
  const node = `import { readdirSync, readFileSync } from 'node:fs'
import { init } from '${dist}/index.js'
const path = init({ project: 'p' }).use('ckpt')
console.log(readFileSync(path + '/' + readdirSync(path)[0], 'utf8'))`
  expect(await output('a', process.execPath, script(place, node, 'use.mjs'))).toBe('a1\n')
})
