/** Uploads at the end of a job, with default settings, to MLflow's server behind a slow or broken link. */
import { connect, createServer, type AddressInfo } from 'node:net'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { MlflowServer, read, readModel } from '../backend/mlflow-server.ts'
import { logging } from '../backend/versions.ts'
import { Place } from '../scenario/harness.ts'

const MB = 1e6
let server: MlflowServer
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())

/** @param fault What happens to a connection after its first 2 MB. */
async function behindLink(bytesPerMs: number, fault?: 'stall' | 'cut') {
  const state = { fault }
  const link = createServer((near) => {
    const far = connect(Number(new URL(server.url).port), '127.0.0.1')
    const close = (): void => {
      near.destroy()
      far.destroy()
    }
    for (const socket of [near, far]) socket.on('error', close).on('close', close)
    onTestFinished(close)
    far.pipe(near)
    const forward = async (): Promise<void> => {
      let bytes = 0
      for await (const piece of near as AsyncIterable<Buffer>) {
        bytes += piece.length
        if (bytes > 2 * MB && state.fault === 'stall') await once(near, 'close')
        if (bytes > 2 * MB && state.fault !== undefined) return
        far.write(piece)
        await sleep(piece.length / bytesPerMs)
      }
    }
    forward().then(close, close)
  })
  await once(link.listen(0, '127.0.0.1'), 'listening')
  const place = new Place({ RANKZERO_MLFLOW_URL: `http://127.0.0.1:${(link.address() as AddressInfo).port}` })
  onTestFinished(() => {
    place.dispose()
    link.close()
  })
  return { place, state }
}

/** Logs a version of each size, and then exits with `code`. */
function jobOf(place: Place, name: string, megabytes: number[], code = 0): string[] {
  const script = `run.log({ loss: 1 })
    for (const [i, size] of ${JSON.stringify(megabytes)}.entries())
      run.artifact('${name}', Buffer.alloc(size * ${MB}, i), { step: i })
    process.exitCode = ${code}`
  const [run, , , ...rest] = logging(place, ['--backend', 'mlflow', '--project', name], script)
  return [run!, ...rest]
}

test('a model of 200 MB arrives through a link of 5 MB/s, and then the final status', async () => {
  const { place } = await behindLink(5000)
  const { code, stderr } = await place.run(jobOf(place, 'large', [200]))
  expect(code, stderr).toBe(0)
  expect(stderr).toMatch(/uploading large:1 to mlflow \(\d+ MB so far\)/)
  expect(place.picture()?.backends[1]).toMatchObject({ state: 'ended', versions: { pending: 0 } })
  const [{ status, tags }] = read(server, 'large') as [ReturnType<typeof read>[number]]
  expect([status, tags['version large/1'] !== undefined]).toEqual(['FINISHED', true])
  expect(tags).not.toHaveProperty(['rankzero.missing_files'])
}, 300_000)

test.each(['stall', 'cut'] as const)(
  'a %s within a file ends the wait, and the run says what it lacks until a sync',
  async (fault) => {
    const { place, state } = await behindLink(Infinity, fault)
    const { code, stderr } = await place.run(jobOf(place, fault, [40]))
    expect([code, stderr]).toEqual([0, expect.stringContaining('1 version to mlflow')])
    const missing = (text: string) => [{ status: 'FINISHED', tags: { 'rankzero.missing_files': text } }]
    expect(read(server, fault)).toMatchObject(missing('1 version pending'))
    state.fault = undefined
    expect(await place.run(['sync', 'latest'])).toMatchObject({ code: 0 })
    expect(read(server, fault)).toMatchObject(missing('none'))
  },
  300_000,
)

test('a failed job waits only for its newest version, and the registry keeps the order', async () => {
  const { place } = await behindLink(1000)
  await place.run(jobOf(place, 'failed', [40, 1], 1))
  const [run] = read(server, 'failed')
  expect(run?.status).toBe('FAILED')
  expect(Object.keys(run?.tags ?? {}).filter((key) => key.startsWith('version '))).toEqual([
    'version failed/2',
  ])
  expect(await place.run(['sync', 'latest'])).toMatchObject({ code: 0 })
  expect(readModel(server, 'failed').map(({ source }) => source.split('/').at(-1))).toEqual(['1', '2'])
}, 300_000)
