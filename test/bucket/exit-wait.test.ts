/** How long the exit waits for uploads, on the head node and on another one, with a fake clock. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { FileSender } from '../../lib/agent/files/file-sender.ts'
import { NodeFiles } from '../../lib/aggregator/artifacts/node-files.ts'
import { Storage } from '../../lib/aggregator/storage/storage.ts'
import { Storer } from '../../lib/artifact/storer.ts'
import { monotonicMs } from '../../lib/base/clock.ts'
import { UploadReport, UploadWait } from '../../lib/journal/uploads.ts'
import { yieldPath } from '../../lib/ledger/run-paths.ts'
import { scratch } from '../journal/helpers.ts'

vi.mock('../../lib/base/clock.ts', async (original) => ({
  ...(await original()),
  sleep: (ms: number) => new Promise((done) => void setTimeout(done, ms)),
}))
beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

interface Setup {
  /** What the head node lacks. */
  head?: 'number' | 'files' | 'media'
  /** What another node lacks. */
  node?: 'files' | 'media'
  signal?: string
  hasExitTimeout?: boolean
  /** Seconds after the end of the job. */
  recovers?: number
  rejects?: number
  progresses?: number
  nextJob?: number
  nodeDies?: number
}
type IsPast = (seconds: number | undefined) => boolean

function otherNode({ node, recovers, rejects }: Setup, isPast: IsPast, report: UploadReport) {
  const [dir, storer] = [join(scratch('disk'), encodeURIComponent('s3://lab/runs')), new Storer([], {})]
  mkdirSync(dir)
  storer.another = () => storer
  storer.store = () => {
    const failure = isPast(rejects) ? { error: '403' } : { error: '503', later: true }
    return Promise.resolve((isPast(recovers) ? {} : failure) as never)
  }
  const sendFile = (body: object) =>
    queueMicrotask(() => sender.onReply({ ...body, isStored: true } as never))
  const uplink = { core: { live: true }, isRemote: true, sendFile, beatNow() {} }
  const sender = new FileSender({ dir, storer, report, uplink: () => uplink, warn() {} })
  if (node)
    sender.add({} as never, { name: 'net', sha256: 'a'.repeat(64), size: 2, isList: node === 'files' })
  return sender
}

/** The real Storage, over a bucket that is unavailable until it recovers. */
function headNode(setup: Setup, isPast: IsPast, report: UploadReport, dir: string) {
  const { head, signal, hasExitTimeout, recovers, rejects, progresses } = setup
  const version = { name: 'net', version: 1 }
  const files = new NodeFiles({ dir, uploaded: () => 0 } as never, null)
  let [isNoted, isSent] = [head === 'files', head === undefined]
  const numbers = {
    get isBusy() {
      return head === 'number' && !isPast(recovers)
    },
    get isRejected() {
      return isPast(rejects)
    },
    overdue: () => (numbers.isBusy ? [version] : []),
  }
  const uploads = {
    backend: { isStorage: true },
    get bytes() {
      return Number(isPast(progresses))
    },
    pendingAssets: 0,
    backlog: () => (isNoted && !isSent ? [version] : []),
    retry: () => (isSent ||= isPast(recovers)),
  }
  const outboxes = {
    uploads: [uploads],
    upload: () => !numbers.isBusy && !files.isBusy && (isSent || (head === 'number' && !isNoted)),
    close() {},
  }
  const context = {
    dir,
    files,
    outboxes,
    session: { last: {} },
    committer: { settled: () => Promise.resolve((isNoted ||= head === 'number' && !numbers.isBusy)) },
    status: () => ({ stopped: { signal } }),
    state: {
      events: [],
      artifacts: { complete: [] },
    },
  }
  const idle = () => Promise.resolve()
  const uploader = { numbers, flush: idle, finish: idle, leave: idle }
  const storage = new Storage({ hasExitTimeout } as never, context as never, uploader as never, report, idle)
  return { storage, files }
}

/** Runs an exit with a timeout of 15 s. Returns when each side gave up (s), and what was printed. */
async function exit(setup: Setup, hasReports = false) {
  const [begun, dir, folder, lines] = [monotonicMs(), scratch('disk'), scratch('disk'), [] as string[]]
  const elapsed = () => (monotonicMs() - begun) / 1000
  const isPast: IsPast = (seconds = Infinity) => elapsed() >= seconds
  const reportOf = (name: string) =>
    hasReports ? new UploadReport(folder, name, true) : ({ show() {}, clear() {} } as never)
  const sender = otherNode(setup, isPast, reportOf('agent'))
  const { storage, files } = headNode(setup, isPast, reportOf('run'), dir)
  const [wait, ended] = [new UploadWait((line) => lines.push(line)), { head: -1, node: 0 }]
  const tickNode = () => {
    sender.tick(monotonicMs(), false, false)
    files.onHeartbeat('agent', { sentAt: 0, instances: [], ...sender.heartbeatFields })
    if (sender.isBusy) ended.node = elapsed()
  }
  tickNode()
  void storage.afterEnd(15_000).then(() => (ended.head = elapsed()))
  await vi.advanceTimersByTimeAsync(0)
  while (ended.head < 0 && !isPast(200)) {
    // The exiting process must stay as long as the aggregator does.
    if (hasReports) expect(wait.poll([folder])).toBeGreaterThan(0)
    await vi.advanceTimersByTimeAsync(500)
    if (isPast(setup.nextJob)) writeFileSync(yieldPath(dir), '')
    if (!isPast(setup.nodeDies)) tickNode()
  }
  return { ...ended, lines, missing: storage.notices.map(({ line }) => line).join() }
}

it.each<[Setup, head: number, node: number, missing: string]>([
  [{}, 0, 0, ''],
  [{ head: 'media' }, 10, 0, ''],
  [{ head: 'number' }, 60, 0, 'a new version of net'],
  [{ head: 'files' }, 60, 0, 'net:1'],
  [{ head: 'number', recovers: 55 }, 56, 0, ''],
  [{ head: 'files', recovers: 55 }, 56, 0, ''],
  [{ head: 'files', progresses: 40 }, 100, 0, 'net:1'],
  [{ head: 'number', rejects: 0 }, 10, 0, 'a new version of net'],
  [{ head: 'number', rejects: 30 }, 30, 0, 'a new version of net'],
  [{ head: 'files', signal: 'SIGTERM' }, 60, 0, 'net:1'],
  [{ head: 'files', signal: 'SIGINT' }, 10, 0, 'net:1'],
  [{ head: 'files', hasExitTimeout: true }, 15, 0, 'net:1'],
  [{ head: 'files', nextJob: 20 }, 20, 0, 'net:1'],
  [{ node: 'media' }, 10, 10, ''],
  [{ node: 'files' }, 60, 60, ''],
  [{ node: 'files', recovers: 45 }, 46, 46, ''],
  [{ node: 'files', rejects: 30 }, 31, 31, ''],
  [{ node: 'files', nodeDies: 20 }, 30, 20, ''],
  [{ head: 'number', node: 'files' }, 60, 60, 'a new version of net'],
])('with %j, the head node waits %d s and the other %d s', async (setup, head, node, missing) => {
  const ended = await exit(setup)
  // Retries are 2 s apart.
  expect(Math.abs(ended.head - head), `head: ${ended.head}`).toBeLessThan(2)
  expect(Math.abs(ended.node - node), `node: ${ended.node}`).toBeLessThan(2)
  expect(ended.missing).toBe(missing && `not uploaded, and still pending: ${missing}`)
})

it.each<Setup>([{ head: 'number' }, { head: 'files' }, { node: 'files' }])(
  'with %j, keeps the exiting process, and says what it waits for',
  async (setup) => {
    const { lines } = await exit({ ...setup, recovers: 22 }, true)
    expect(lines.at(-1)).toMatch(/^uploading .*net.*; no progress for (19|20) s, retrying until 60 s$/)
  },
)
