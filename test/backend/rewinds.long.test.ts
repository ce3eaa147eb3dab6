/** Roles and a rewind, as TensorBoard's own readers and a reader of JSONL see them. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { Place } from '../scenario/harness.ts'
import { freePort, Server } from './servers.ts'

const place = new Place()
const boards: Server[] = []
afterEach(() => {
  for (const board of boards) board.kill()
  place.dispose()
})

const SCRIPT = `import { init } from ${JSON.stringify(resolve(import.meta.dirname, '../../dist/index.js'))}
const phase = process.argv[2]
const run = init(phase === 'eval' ? { role: 'eval' } : {})
if (phase === 'first') for (let step = 0; step < 10; step++) run.log({ loss: step }, { step })
if (phase === 'eval') run.log({ loss: 0.5 }, { step: 8 })
if (phase === 'second') {
  run.resume({ step: 4 })
  for (const step of [4, 6, 12]) run.log({ loss: -step }, { step })
}
await run.end()`

it('abandoned values go, and the other role keeps its series', async () => {
  const script = join(place.root, 'train.mjs')
  writeFileSync(script, SCRIPT)
  for (const phase of ['first', 'eval', 'second']) {
    const how = phase === 'first' ? ['--backend', 'tensorboard,jsonl'] : ['--resume', 'latest']
    const { code, stderr } = await place.run(['run', ...how, '--', process.execPath, script, phase])
    expect(code, stderr).toBe(0)
  }
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  const dir = join(place.dir, place.runs()[0]!)
  const jsonl = readFileSync(
    join(
      dir,
      readdirSync(dir).find((name) => name.endsWith('.jsonl'))!,
    ),
    'utf8',
  )
  expect(jsonl.match(/"rewoundTo":\d+/g)).toEqual(['"rewoundTo":4'])

  await Promise.all(
    ['true', 'false'].map(async (isFast) => {
      const port = await freePort()
      const board = new Server(port, place.root, '/data/runs', [
        '-m',
        'tensorboard.main',
        '--logdir',
        dir,
        '--host',
        '127.0.0.1',
        '--port',
        `${port}`,
        '--load_fast',
        isFast,
      ])
      boards.push(board)
      await board.start()
      const series = async (tag: string): Promise<number[][]> => {
        const query = new URLSearchParams({ run: 'tensorboard', tag })
        const answer = await fetch(`${board.url}/data/plugin/scalars/scalars?${query}`)
        return ((await answer.json()) as number[][]).map((point) => point.slice(1))
      }
      await vi.waitFor(
        async () => {
          expect(await series('loss')).toEqual([
            [0, 0],
            [1, 1],
            [2, 2],
            [3, 3],
            [4, -4],
            [6, -6],
            [12, -12],
          ])
          expect(await series('loss/role/eval')).toEqual([[8, 0.5]])
        },
        { timeout: 30_000, interval: 300 },
      )
    }),
  )
})
