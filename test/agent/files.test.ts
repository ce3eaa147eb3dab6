/** A node's file sender and the aggregator's side of it, connected in process. */
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import { Artifacts } from '../../lib/agent/artifacts.ts'
import type { Feed } from '../../lib/agent/feed.ts'
import { FileSender } from '../../lib/agent/files/file-sender.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { NodeFiles } from '../../lib/aggregator/artifacts/node-files.ts'
import { contentPath, keep, storeOf } from '../../lib/artifact/index.ts'
import { Storer } from '../../lib/artifact/storer.ts'
import { monotonicMs } from '../../lib/base/clock.ts'
import { UploadReport } from '../../lib/journal/uploads.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { missingAssets } from '../../lib/reader/missing-assets.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Bodies, Hello, Welcome } from '../../lib/wire/index.ts'
import { scratch } from '../journal/helpers.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'

vi.mock('../../lib/aggregator/limits.ts', async (original) => ({
  ...(await original()),
  MISSING_FILES_AT_ONCE: 2,
}))

const BUCKET = encodeURIComponent('s3://lab/runs')

function twoNodes(folder = 'runs') {
  const [head, dir, desk] = [join(scratch('disk'), folder), join(scratch('disk'), folder), newDesk()]
  for (const one of [head, dir]) mkdirSync(one)
  const [rank, earlier] = [new Trainer(1, 2, 1000), new Trainer(1, 2, 1000, { role: 'agent' })]
  const { instance, origin } = rank
  const run = { dir: join(head, 'run'), state: desk.state, ledger: desk.ledger }
  const files = new NodeFiles({ ...run, uploaded: () => 0, log: expect.unreachable }, null)
  const feed = { instance, origin, departure: { exit: 0 }, hold() {} } as unknown as Feed
  const orders: { calls: unknown[]; done: (fault: string) => void }[] = []
  const storer = new Storer([], {})
  storer.another = () => storer
  storer.upload = (order) =>
    new Promise((done) => {
      orders.push({ calls: order.files.map((one) => ('at' in one ? one.at : one.name)), done })
    })
  const sendFile = (body: Bodies['FILE']): void =>
    void files.take(body).then((got) => fileSender.onReply(got))
  const uplink = { core: { live: true }, isRemote: true, sendFile, beatNow() {} }
  const report = new UploadReport(scratch('disk'), 'agent', true)
  const fileSender = new FileSender({ dir, storer, report, uplink: () => uplink, warn: expect.unreachable })
  const artifacts = new Artifacts({ dir, node: origin.node, notes: new Notes(), storer, fileSender })
  const tick = async (isLogging = true) => {
    await setImmediate()
    fileSender.tick(monotonicMs(), isLogging, false)
    const instances = [{ instance, alive: true, logged: 0, lost: 0, backlog: 0 }]
    const { missing } = files.onHeartbeat('agent', { sentAt: 0, instances, ...fileSender.heartbeatFields })
    if (missing) fileSender.onMissingFiles(missing)
  }
  const acknowledge = () => {
    for (const one of [rank, earlier]) desk.join(one)
    for (const one of [rank, earlier]) if (one.seq > 0) desk.take(one)
  }
  /** Runs a new agent until it would report the end of the rank. */
  const restart = async () => {
    const welcome = files.welcome({ instances: [{ origin }] } as Hello)
    artifacts.found(feed)
    artifacts.welcomed(
      { ...welcome, term: 1, instances: [{ accepted: true }] } as Welcome,
      new Map([[instance, feed]]),
    )
    do await tick()
    while (fileSender.isAwaited(feed, monotonicMs()))
  }
  const asset = (name: string) => {
    const content = keep(dir, Buffer.from(name))
    rank.say(Kind.asset, { name, type: 'file', ...content }, 1000)
    return content
  }
  /** The head node has its list already, so only the upload remains. */
  const save = (at: number, name = 'ckpt') =>
    fileSender.add(feed, { ...keep(head, Buffer.from('[]')), name, isList: true, call: `${at}`, at })
  return {
    head,
    dir,
    desk,
    rank,
    earlier,
    files,
    fileSender,
    storer,
    orders,
    tick,
    acknowledge,
    restart,
    asset,
    save,
  }
}

it('a restarted agent sends all acknowledged assets before the end of their rank', async () => {
  const [{ head, asset, acknowledge, restart }, names] = [twoNodes(), ['a', 'b', 'c', 'd', 'e']]
  const contents = names.map(asset)
  acknowledge()
  await restart()
  expect(contents.map((one) => readFileSync(contentPath(head, one), 'utf8'))).toEqual(names)
})

it.each(['logged', 'stored', 'committed'])(
  'a restarted agent uploads a version that was %s',
  async (stage) => {
    const { dir, desk, rank, earlier, storer, orders, acknowledge, restart } = twoNodes(BUCKET)
    const content = keep(dir, Buffer.from('weights'))
    const list = keep(dir, Buffer.from(JSON.stringify([{ path: 'w', ...content }])))
    storer.store = () => Promise.resolve({ list, files: 1, bytes: 7, sharded: false })
    rank.say(Kind.artifact, { name: 'ckpt', type: 'model', step: 3, call: 0, content }, 1234)
    if (stage !== 'logged')
      earlier.say(Kind.artifact, { part: { of: rank.instance, seq: rank.seq, host: 'n0', list } }, 1235)
    acknowledge()
    for (const due of stage === 'committed' ? desk.state.artifacts.due(false) : [])
      desk.note('version', { ...due, version: 1, files: 1, bytes: 7, digest: 'd' })
    expect(desk.state.artifacts.complete).toHaveLength(stage === 'committed' ? 1 : 0)
    await restart()
    expect(orders).toMatchObject([{ calls: [1234] }])
  },
)

it('reports a file that never arrived until it is copied, and keeps no partial copy', async () => {
  const { head, files, asset, acknowledge } = twoNodes()
  const content = asset('samples')
  acknowledge()
  const piece = (offset: number) => files.take({ ...content, offset, data: Buffer.from('s') })
  await piece(0)
  await files.beforeEnd()
  const late = piece(0)
  files.close()
  await late
  expect(readdirSync(storeOf(head)).filter((name) => name.endsWith('.tmp'))).toEqual([])
  const dir = join(head, 'run')
  const status = files.describe({ ...unknown({ run: 'run', dir }), assets: { count: 1, newest: [] } })
  expect(missingAssets(dir, status, 'live')).toBeNull()
  expect(missingAssets(dir, status, 'ended')).toContain('never arrived: samples from n0')
  keep(head, Buffer.from('samples'))
  expect(missingAssets(dir, status, 'ended')).toBeNull()
})

it.each([
  ['runs', [[1], [4, 4, 2], [3]]],
  ['is being stopped', [[1], [4, 4, 2], [3], [1]]],
  ['has ended', [[1], [4, 4, 2], [3], [1]]],
])('uploads the newest version of each artifact first while the job %s', async (job, expected) => {
  const { fileSender, orders, tick, save } = twoNodes(BUCKET)
  save(1)
  await tick()
  save(2, 'data')
  for (const at of [4, 3, 4]) save(at)
  fileSender.isStopping = job === 'is being stopped'
  for (let i = 0; i < 6; i++) {
    await tick(job !== 'has ended')
    orders.at(-1)?.done('')
  }
  expect(orders.map(({ calls }) => calls)).toEqual(expected)
})

it('the aggregator sees an upload move while the ranks still log', async () => {
  const { files, storer, fileSender, tick, save } = twoNodes(BUCKET)
  const onReply = vi.spyOn(fileSender, 'onReply').mockReturnValue()
  save(1)
  while (onReply.mock.calls.length === 0) await tick()
  expect(files.progressAt).toBe(-Infinity)
  storer.signs++
  await tick()
  const { progressAt } = files
  await tick()
  expect([progressAt > -Infinity, files.progressAt, files.isBusy]).toEqual([true, progressAt, false])
})
