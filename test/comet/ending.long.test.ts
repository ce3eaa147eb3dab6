/** What Comet shows of a job that ends while the server refuses a part of its data. */
import { expect, it, onTestFinished } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'
import type { Rule } from './knobs.ts'
import { newServer, sendingTo } from './oracle.ts'

async function runWith(fault: Rule, text: string) {
  const server = await newServer()
  const place = new WheelPlace(sendingTo(server))
  onTestFinished(() => place.dispose())
  await server.desk.set({ faults: [fault] })
  const path = script(place, `import os, time, rankzero\nrun = rankzero.init()\n${text}`)
  await place.run(['run', '--backend', 'comet', '--exit-timeout', '8', '--nproc', '1', '--', PYTHON, path])
  return { server, place, view: () => server.desk.experiments()[0] }
}

it('shows a crash although the metrics are throttled', async () => {
  const fault = { match: 'metric', kind: 'answer', status: 429, headers: { 'retry-after': '60' } } as const
  const { view } = await runWith(fault, 'run.log({"loss": 1})\ntime.sleep(2)\nos.kill(os.getpid(), 9)')
  expect(view()).toMatchObject({ state: 'ended', metrics: {} })
  expect(JSON.stringify(view()?.errors)).toContain('SIGKILL')
}, 60_000)

it('says which files are missing, until sync has delivered them', async () => {
  const fault = { match: 'asset/upload', kind: 'answer', status: 503 } as const
  const { server, place, view } = await runWith(fault, 'run.asset(b"text", name="notes.txt")')
  expect(view()).toMatchObject({ state: 'ended', others: { 'rankzero missing files': '1 file pending' } })
  await server.desk.set({ faults: [] })
  expect(await place.run(['sync'])).toMatchObject({ code: 0 })
  expect(view()).toMatchObject({ assets: { length: 1 }, others: { 'rankzero missing files': 'none' } })
}, 60_000)

it('gets all summaries of a short job that resumes at once, and none that it has already', async () => {
  const server = await newServer()
  const place = new WheelPlace(sendingTo(server))
  onTestFinished(() => place.dispose())
  const text =
    'import rankzero, sys\nrankzero.init().summary.update({sys.argv[1] + str(n): n for n in range(45)})'
  const flags = ['--backend', 'comet', '--key', 'k', '--resume', 'allow', '--exit-timeout', '60']
  for (const prefix of ['a', 'b'])
    await place.run(['run', ...flags, '--', PYTHON, script(place, text), prefix])
  const writes = Object.entries(server.desk.writes(server.desk.experiments()[0]?.key ?? '', 'others'))
  expect(writes.filter(([name]) => /^[ab]\d/.test(name)).map(([, all]) => all.length)).toEqual(
    Array(90).fill(1),
  )
}, 120_000)
