import { existsSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { MlflowServer, read } from '../backend/mlflow-server.ts'
import { NpmPlace, ok, toolOf } from './npm.ts'

/** A learning rate of 1 diverges after three steps. The ranks meet first, as those of a process group do. */
const STAGE = `import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { init } from 'rankzero'
const [stage, lr] = [process.argv[2], Number(process.argv[3])]
const run = init({ config: { stage, lr } })
writeFileSync([stage, lr, run.rank].join('-'), '')
while (!existsSync([stage, lr, 1 - run.rank].join('-'))) await setTimeout(10)
const first = stage === 'pretrain' && lr < 1 ? 3 : 0
for (let step = first; step < first + 3; step++) run.log({ loss: lr }, { step })
if (lr >= 1) throw new Error('diverged')
await run.end()`

let mlflow: MlflowServer
beforeAll(async () => {
  mlflow = await MlflowServer.begin()
})
afterAll(() => mlflow?.remove())

/** Answers 503 until the launcher has created its file. */
async function gateOf(place: NpmPlace): Promise<string> {
  const server = createServer((incoming, response) => {
    if (!existsSync(join(place.root, 'tracker-is-up'))) return void response.writeHead(503).end()
    const { method, headers, url } = incoming
    const forwarded = request(`${mlflow.url}${url}`, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
    )
    incoming.pipe(forwarded)
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

it.each([
  ['succeeds', '0.1', 'finished', 0],
  ['crashes', '2', 'failed', 1],
])(
  'a typed launcher learns the truth if its second stage %s',
  async (_, lr, status, code) => {
    const place = new NpmPlace()
    onTestFinished(() => place.dispose())
    place.copy('typed-launcher.mts', 'launch.mts')
    writeFileSync(join(place.root, 'stage.js'), STAGE)
    const flags = [
      '--strict',
      '--module',
      'nodenext',
      '--target',
      'es2022',
      '--types',
      'node',
      '--skipLibCheck',
    ]
    ok(await place.run([toolOf('tsc'), ...flags, 'launch.mts']))
    const env = {
      RANKZERO_MLFLOW_URL: await gateOf(place),
      NO_PROXY: '*',
      no_proxy: '*',
      USER: '',
      LOGNAME: '',
    }
    const done = await place.run([process.execPath, 'launch.mjs', lr], env)
    expect(done.code, done.stderr).toBe(code)

    const { launches, ended, synced, rows, history } = JSON.parse(done.stdout.trim().split('\n').at(-1) ?? '')
    const [first = '', second = ''] = place.runs()
    expect(launches.map(({ runs }: { runs: string[] }) => runs)).toEqual([[first], [first], [second]])
    expect(launches[0].failures[0]).toMatchObject({ exitCode: 1, exception: { message: 'diverged' } })
    expect(rows).toEqual({ [first]: 5, [second]: 2 })
    const runs = [
      { id: first, status: 'finished' },
      { id: second, status },
    ]
    const pending = [{ backend: 'mlflow', fault: expect.stringContaining('503') }]
    expect(ended).toMatchObject({ id: first, status, runs: runs.map((run) => ({ ...run, pending })) })
    const links = { mlflow: expect.stringContaining('/runs/') }
    expect(synced).toEqual({ id: first, status, runs: runs.map((run) => ({ ...run, links, pending: [] })) })
    expect(history).toMatchObject([
      { config: { lr: 1 }, firstStep: 0, ending: 'failed' },
      {
        config: { lr: 0.1 },
        firstStep: 3,
        ending: 'finished',
        changes: expect.arrayContaining([{ kind: 'config', name: 'lr', from: 1, to: 0.1 }]),
      },
    ])
    const theirs = read(mlflow, 'p').find(({ tags }) => tags['rankzero.run'] === first)
    expect(theirs).toMatchObject({ status: 'FINISHED', tags: { 'mlflow.user': userInfo().username } })
  },
  180_000,
)
