/** How long the end of a run waits for uploads to a tracker, with a fake clock. */
import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { TrackerUploads } from '../../lib/aggregator/storage/tracker-uploads.ts'
import { Uploads } from '../../lib/delivery/uploads.ts'
import { SentBytes, type Attempt } from '../../lib/http/sent-bytes.ts'
import { interruptUploads, readUploads, UploadReport } from '../../lib/journal/uploads.ts'
import { yieldPath } from '../../lib/ledger/run-paths.ts'
import { scratch } from '../journal/helpers.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** The file has 100 bytes, and the link takes one per second. Numbers are seconds. */
interface Setup {
  what?: 'assets' | 'versions'
  status?: string
  stalls?: number
  /** Each attempt fails after so long. */
  cuts?: number
  /** After the last byte. */
  responds?: number
  isUnreachable?: true
  isStuck?: true
  signal?: string
  interrupts?: number
  nextJob?: number
}

async function* bytes(): AsyncGenerator<Uint8Array> {
  for (let i = 0; i < 100; i++) yield await Promise.resolve(new Uint8Array(1))
}

function tracker({ what = 'assets', isUnreachable, isStuck, signal }: Setup, sent: SentBytes) {
  const standing = { settled: 0 }
  const state = {
    standing: () => standing,
    runMetadata: { assetCount: 1 },
    artifacts: { complete: [{ name: 'net', version: 1 }] },
  }
  const backend = {
    name: 'mlflow',
    [what]: { progress: () => ({ bytes: sent.total }) },
    use: () => ({ calls: { made: 3, failed: isUnreachable ? 3 : 1 } }),
  }
  const senders = [{ name: `mlflow/${what}`, outbox: { isStuck, restartRetries() {} } }]
  const uploads = [new Uploads(backend as never, state as never, () => senders as never)]
  const status = () => ({ stopped: signal && { signal }, assets: { newest: [{ name: 'model.pt' }] } })
  return { standing, context: { state, status, outboxes: { uploads }, files: { progressAt: -Infinity } } }
}

/** Returns when the wait ended, and the last line that it showed. */
async function exit(setup: Setup): Promise<[seconds: number, line: string]> {
  const { status = 'finished', stalls = Infinity, cuts = Infinity, responds = 0 } = setup
  const [dir, folder, sent] = [scratch('disk'), scratch('disk'), new SentBytes()]
  const { standing, context } = tracker(setup, sent)
  const wait = new TrackerUploads({ ...context, dir } as never, new UploadReport(folder, 'trackers', true))
  let attempt: Attempt | undefined
  let body: AsyncIterator<Uint8Array> | undefined
  let line = ''
  for (let second = 0; second < 500; second++) {
    if (second % cuts === 0) {
      attempt?.end(false)
      attempt = sent.begin('file', 100)
      body = attempt.count(bytes())[Symbol.asyncIterator]()
    }
    if (second < stalls) await body?.next()
    if (second === 100 + responds && stalls === Infinity && cuts === Infinity) {
      attempt?.end(true)
      standing.settled = 1
    }
    if (second === setup.interrupts) interruptUploads(folder)
    if (second === setup.nextJob) writeFileSync(yieldPath(dir), '')
    if (!wait.keepsWaiting(status)) return [second, line]
    line = readUploads(folder)[0]?.line || line
    await vi.advanceTimersByTimeAsync(1000)
  }
  throw new Error('the wait has no end')
}

it.each<[Setup, seconds: number]>([
  [{}, 104],
  [{ responds: 60 }, 164],
  [{ stalls: 11 }, 35],
  [{ cuts: 6 }, 30],
  [{ cuts: 110 }, 135],
  [{ status: 'failed' }, 0],
  [{ status: 'failed', what: 'versions' }, 104],
  [{ isUnreachable: true }, 0],
  [{ isStuck: true }, 0],
  [{ signal: 'SIGTERM' }, 0],
  [{ interrupts: 20 }, 20],
  [{ nextJob: 20 }, 20],
])('%j ends the wait after %i s', async (setup, seconds) => {
  expect((await exit(setup))[0]).toBe(seconds)
})

it('says what is left', async () => {
  expect((await exit({}))[1]).toBe('model.pt to mlflow (0 MB so far)')
  expect((await exit({ what: 'versions' }))[1]).toBe('net:1 to mlflow (0 MB so far)')
})
