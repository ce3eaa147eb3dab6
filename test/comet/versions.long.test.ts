/** Versions of artifacts from real runs to the stand-in, and back through the vendor's SDK. */
import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { deliver, logging, NET, NET_FILES } from '../backend/versions.ts'
import { kill, until, type Place } from '../scenario/harness.ts'
import { startStandIn, type StandIn } from './index.ts'
import { API_KEY, cometPlace } from './kit.ts'
import { sdk } from './vendor.ts'

const COMET = ['--backend', 'comet']

let place: Place
let server: StandIn
beforeEach(async () => {
  server = await startStandIn({})
  place = cometPlace(server.url)
})
afterEach(async () => {
  place.dispose()
  await server.close()
})

const versions = (): string[] => server.desk.experiments().flatMap(({ artifacts }) => artifacts)
  .flatMap(({ name, versions }) => versions.map(({ version, state }) => `${name} ${version} ${state}`))
/** How often each file was stored. */
const uploads = (): number[] =>
  server.desk.experiments().flatMap(({ assets }) => assets.map((asset) => asset.uploads))

it('has a version once, though answers are lost and two runs log it; the SDK reads it', async () => {
  const stages = ['artifacts/upsert', 'asset/upload', 'artifacts/state', 'version/labels']
  await server.desk.set({ faults: stages.map((match) => ({ match, kind: 'reset', after: true, times: 1 })) })
  const job = logging(place, COMET, `${NET}
    run.artifact('digits', { uri: 'file://' + process.cwd() + '/net' }, { type: 'dataset' })`)
  await Promise.all([place.run(job), place.run(job)])
  await deliver(place, ['sync', '--all'])
  expect(server.desk.log().filter(({ fault }) => fault?.startsWith('reset'))).toHaveLength(stages.length)
  expect(versions().sort()).toEqual(['digits 1.0.0 CLOSED', 'net 1.0.0 CLOSED'])
  expect(uploads()).toEqual(Array(8).fill(1))
  expect(server.desk.log().filter(({ path }) => path.endsWith('remote/batch')))
    .toMatchObject([{ stored: true }])
  const meeting = { url: server.url, dir: place.root, env: { COMET_API_KEY: API_KEY } }
  const { code, stdout, stderr } = await sdk(meeting, 'sdk_artifacts.py', 'net:best', 'digits:1.0.0')
  expect(code, stderr).toBe(0)
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!)).toMatchObject([
    { type: 'model', files: NET_FILES, metadata: { 'epoch': 3, 'rankzero/version': 'net:1' } },
    { type: 'dataset', links: Array(4).fill(expect.stringMatching(/^file:.*\/net\//)) },
  ])
})

it('goes on after a kill, also where an open version is not listed; a taken number is skipped', async () => {
  await server.desk.set({
    faults: [{ match: 'asset/upload', holds: 'third', kind: 'hang', times: 1 }],
    missing: ['api/rest/v2/artifacts/version/files'],
  })
  const job = place.start(logging(place, COMET, NET))
  await until('the last file', 200_000, () => server.desk.log().some(({ fault }) => fault === 'hang'))
  expect(versions()).toEqual(['net 1.0.0 OPEN'])
  kill(await place.one('aggregator'))
  await job.ended
  await deliver(place, ['sync', 'latest'])
  expect([versions(), uploads()]).toEqual([['net 1.0.0 CLOSED'], [1, 1, 1, 1]])

  place.dispose()
  place = cometPlace(server.url)
  await deliver(place, logging(place, COMET, NET, { other: 'of another directory of runs' }))
  expect(versions()).toEqual(['net 1.0.0 CLOSED', 'net 2.0.0 CLOSED'])
})

it('keeps the versions of an offline run from gc, and refuses one that was removed anyway', async () => {
  const done = await place.run(logging(place, [...COMET, '--offline'], `
    for (const text of ['old', 'new']) await run.artifact('net', Buffer.from(text)).wait(200_000)`))
  expect(done.stderr).toMatch(/pending: 2 versions to comet; deliver with: rankzero sync/)
  const gc = ['artifacts', 'gc', '--keep', 'net: last 1', '--json']
  expect(place.json<{ versions: object[] }>(gc).versions[0])
    .toMatchObject({ stays: true, why: [`comet has not received it (rankzero sync ${place.runs()[0]})`] })
  place.json([...gc, '--undelivered'])

  const store = join(place.dir, '.assets')
  renameSync(store, `${store}.away`)
  const stuck = await place.run(['sync', 'latest'])
  expect(stuck.stdout + stuck.stderr).toMatch(/not accepted 2 versions: version net:1 of this run is not in/)
  renameSync(`${store}.away`, store)
  const synced = await place.run(['sync', 'latest'])
  expect(synced.code).toBe(0)
  expect(synced.stderr).toMatch(/version net:1 was not delivered: it was removed/)
  expect(versions()).toEqual(['net 2.0.0 CLOSED'])
  expect((await place.run(['status'])).stdout).toMatch(/comet ended, 0 pending, 1 version rejected.*removed/)
  expect(place.audit()).toMatchObject({
    complete: true, backends: [{}, { versions: { logged: 2, delivered: 1, rejected: 1, pending: 0 } }],
  })
})
