/** Workers of the installed npm package that are no ordinary Node process: threads, Bun and Deno. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { NpmPlace, ok, toolOf } from './npm.ts'

let place: NpmPlace
beforeEach(() => void (place = new NpmPlace()))
afterEach(() => place.dispose())

it('threads log as the ranks of session.env(), and show no exit of an earlier attempt', async () => {
  ok(
    await place.node(`import { isMainThread, Worker } from 'node:worker_threads'
import { init } from 'rankzero'
import { openSession } from 'rankzero/launch'
if (isMainThread) {
  const session = await openSession({ worldSize: 2 })
  for (const attempt of [0, 1]) {
    if (attempt > 0) await session.restart()
    await Promise.all([0, 1].map(async (rank) => {
      const worker = new Worker(new URL(import.meta.url), { env: session.env(rank) }).on('error', () => {})
      session.exited(rank, { exitCode: await new Promise((resolve) => worker.on('exit', resolve)) })
    }))
  }
  await session.end()
} else {
  const run = init({ config: { scale: 10 } })
  run.log({ loss: run.config.scale * run.rank }, { step: 0 })
  if (process.env.TORCHELASTIC_RESTART_COUNT === '0') throw new Error('first attempt')
  await run.end()
}`),
  )
  expect(place.rows()).toMatchObject([{ metric: 'loss', value: 5, count: 2 }])
  const { stdout } = await place.run(['status'])
  const states = [...stdout.matchAll(/^ +[01] +[12] +(ended|exit 1)/gm)].map(([, state]) => state)
  expect(states, stdout).toEqual(['exit 1', 'ended', 'exit 1', 'ended'])
})

it('a thread that cannot log still has its config', async () => {
  const { stdout } = await place.node(`import { isMainThread, Worker } from 'node:worker_threads'
import { init } from 'rankzero'
const env = { RANK: '1', WORLD_SIZE: '2', LOCAL_RANK: '1' }
if (isMainThread) new Worker(new URL(import.meta.url), { env })
else console.log(JSON.stringify(init({ config: { steps: 3 } }).config))`)
  expect(stdout).toBe('{"steps":3}\n')
})

describe.each([
  ['Bun', 'bun', []],
  ['Deno', 'deno', ['run', '-A']],
])('%s', (name, program, flags) => {
  it('logs through Node, and refuses what needs Node itself', async () => {
    const folder = join(place.root, 'runtime')
    mkdirSync(folder)
    execFileSync('npm', ['install', '--prefix', folder, program], { stdio: 'pipe' })
    const manifest = program === 'bun' ? 'bun/bin/bun.exe' : '.bin/deno'
    const start = (script: string, PATH = `${dirname(process.execPath)}:/usr/bin`) =>
      place.run(['/usr/bin/env', `PATH=${PATH}`, join(folder, 'node_modules', manifest), ...flags, script])
    writeFileSync(join(place.root, 'train.js'), `import { init } from 'rankzero'; init().log({ loss: 1 })`)
    writeFileSync(
      join(place.root, 'launch.js'),
      `import { openSession } from 'rankzero/launch'; await openSession()`,
    )

    for (const script of ['launch.js', toolOf('rankzero')]) {
      const { code, stderr } = await start(script)
      expect([code !== 0, stderr]).toEqual([true, expect.stringMatching(`cannot run under ${name}[^]*Node`)])
    }
    expect([place.runs(), place.processes()]).toEqual([[], []])
    ok(await start('train.js'))
    await expect.poll(() => place.processes()).toEqual([])
    expect(place.status()).toMatchObject({ status: 'finished', books: { admitted: 1 } })
  })
})
