/** examples/launcher and its guide, from the installed packages. */
import { cpSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { NpmPlace, ok, PROJECT, toolOf } from '../packages/npm.ts'
import { SITE } from '../packages/wheel.ts'
import { blocksOf, commandsOf, expectShown, FILE_NAME } from '../pages.ts'
import { PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'

let place: NpmPlace
beforeEach(() => {
  place = new NpmPlace()
  // As after `npm init -y`.
  writeFileSync(join(place.root, 'package.json'), '{ "type": "commonjs" }')
  cpSync(join(PROJECT, 'node_modules/rankzero/examples/launcher'), place.root, { recursive: true })
})
afterEach(() => place.dispose())

const node = async (...args: string[]) =>
  ok(await place.run([process.execPath, ...args], { OMP_NUM_THREADS: '1' }))
const compile = (file: string) =>
  node(toolOf('tsc'), '--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node', file)

it('a DDP job that was healed after a hang equals an uninterrupted one', async () => {
  await compile('heal.mts')
  const heal = async (...more: string[]) => {
    const { stdout } = await node('heal.mjs', '2', VENV_PYTHON, 'train.py', '--steps=50', ...more)
    const rows = place.rows(/^run (\S+) finished$/m.exec(stdout)![1], '--metric', '*loss')
    return { stdout, rows: rows.map(({ amended: _, ...row }) => row) }
  }
  const [plain, healed] = await Promise.all([heal(), heal('--checkpoint=last.pt', '--hang-at=30')])
  expect(healed.stdout).toMatch(/^hang: Rank 1 is stuck in <module> \(train.py:\d+\) at step 30/m)
  expect([healed.rows.length, healed.rows, place.runs().length]).toEqual([52, plain.rows, 2])
})

it('the healer names the rank that crashed', async () => {
  await compile('heal.mts')
  const code = `
import os, time, rankzero
run = rankzero.init()
run.log({"loss": 1}, 0)
if os.environ["TORCHELASTIC_RESTART_COUNT"] == "0": time.sleep(600 / run.rank)`
  expect((await node('heal.mjs', '2', PYTHON, script(place, code))).stdout).toMatch(
    /^crash: Rank 0 .*ZeroDiv/,
  )
})

it('the search stops the worse half by the merged loss', async () => {
  await compile('search.mts')
  // Rank 0 alone would prefer the lowest rates.
  const code = `
import os, sys, time, rankzero
run, lr = rankzero.init(), float(sys.argv[1][5:])
while not os.path.exists("stop") and not run.should_stop(bool):
    run.log({"val/loss": [lr, 2 - 3 * lr][run.rank]})
    time.sleep(0.2)`
  const search = node('search.mjs', PYTHON, script(place, code))
  const ended = () => place.runs().filter((run) => place.picture(run)?.state === 'ended')
  await until('two stopped trials', 120_000, () => ended().length === 2)
  place.stop()
  expect((await search).stdout).toMatch(
    /^lr 0.1: val\/loss 0.900, finished\nlr 0.01: .*finished\n(.*killed\n){2}$/,
  )
})

it('the forwarder continues from its cursor, so that Trackio has each row once', async () => {
  const env = { PYTHONPATH: SITE, TRACKIO_DIR: join(place.root, 'trackio-data'), HF_HUB_OFFLINE: '1' }
  const code = 'import rankzero; run = rankzero.init(); [run.log({"loss": run.rank}) for _ in range(2)]'
  for (let job = 0; job < 2; job++) {
    ok(
      await place.run([
        'run',
        '--project=p',
        '--key=k',
        '--resume=allow',
        '--nproc=2',
        '--',
        PYTHON,
        '-c',
        code,
      ]),
    )
    ok(await place.run(['/usr/bin/unshare', '--net', VENV_PYTHON, 'forward.py', 'k'], env))
  }
  const query = `
import json, sqlite3
rows = sqlite3.connect("trackio-data/p.db").execute("SELECT step, metrics FROM metrics ORDER BY step")
print([(step, json.loads(values)["loss"]) for step, values in rows])`
  expect(ok(await place.run([PYTHON, '-c', query])).stdout).toBe('[(0, 0.5), (1, 0.5), (2, 0.5), (3, 0.5)]\n')
})

it("the guide's sink is killed midway, and ends equal to export", async () => {
  script(place, blocksOf('docs/guide/sinks.md')[0]!.text, 'sink.mjs')
  const code = `
import os, time, rankzero
run = rankzero.init(config={"lr": 0.5})
for step in range(3000): run.log({"loss": step + run.rank, "odd": float("nan")}, step=step)
while not os.path.exists("stop"): time.sleep(0.05)
run.resume(step=99)
for step in range(100, 200): run.log({"loss": -step}, step=step)
run.asset(b"text", "notes.txt")
run.summary["score"] = 7`
  const job = place.run(['run', '--key=k', '--nproc=2', '--', PYTHON, script(place, code)])
  const command = [process.execPath, 'sink.mjs', 'k', 'runs.db']
  const first = place.start(command)
  await until('the database', 60_000, () => existsSync(join(place.root, 'runs.db-wal')))
  using db = new DatabaseSync(join(place.root, 'runs.db'), { timeout: 60_000 })
  const all = (table: string) => db.prepare(`SELECT * FROM ${table}`).all()
  await vi.waitFor(() => expect(all('rows').length).toBeGreaterThan(400), { timeout: 60_000, interval: 5 })
  first.child.kill('SIGKILL')
  place.stop()
  ok(await job)
  await node(...command.slice(1))
  const [run] = place.runs()
  expect(all('rows ORDER BY metric, step')).toEqual(
    place
      .timedRows()
      .map(({ role, metric, step, time, value }) => ({ run, role, metric, step, time, value })),
  )
  expect([all('runs'), all('files')]).toMatchObject([
    [{ status: 'finished', config: '{"lr":0.5}', summary: '{"score":7}' }],
    [{ name: 'notes.txt' }],
  ])
})

it("the README's TypeScript compiles and runs", async () => {
  const programs = blocksOf('README.md').filter(({ language }) => ['py', 'ts'].includes(language))
  for (const { text } of programs) script(place, text, FILE_NAME.exec(text)![1])
  for (const [name, count] of Object.entries({ train: 1, launch: 2 })) {
    await compile(`${name}.mts`)
    await node(`${name}.mjs`)
    expect(place.rows().at(-1)).toMatchObject({ step: 999, count })
  }
})

it('the programs of the guide work', async () => {
  const blocks = blocksOf('docs/guide/launcher-api.md')
  for (const { language, text } of blocks) {
    if (['js', 'py'].includes(language)) script(place, text, FILE_NAME.exec(text)![1])
  }
  const commands = blocks.flatMap(({ text }) => commandsOf(text))
  expect(commands).toHaveLength(7)
  for (const one of commands) {
    // Only the Python launcher needs the pip package.
    const PYTHONPATH = one.command.startsWith('python3') ? SITE : undefined
    const env = { PYTHONPATH, npm_config_update_notifier: 'false' }
    expectShown(one, ok(await place.run(['/bin/bash', '-c', `exec 2>&1\n${one.command}`], env)).stdout)
  }
  expect((await node('follow.mjs')).stdout).toBe('0 3.5\n1 2.5\n2 1.5\n')
})
