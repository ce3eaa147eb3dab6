/** How often the aggregator commits on a network file system. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi, type MockInstance } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { NETWORK_COMMIT_BYTES } from '../../lib/aggregator/limits.ts'
import { RankzeroError } from '../../lib/base/errors.ts'
import { COMMIT_RETRY_MS } from '../../lib/delivery/limits.ts'
import { openLedger, type Ledger } from '../../lib/ledger/index.ts'

const unexpected = (why: string): never => expect.fail(why)
let dir = ''
let ledger: Ledger
let committer: Committer
let commits: MockInstance
let [sent, acknowledged] = [0, 0]

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  dir = mkdtempSync(join(tmpdir(), 'rz-commit-'))
  ledger = openLedger(join(dir, 'ledger.sqlite'), { network: true })
  commits = vi.spyOn(ledger, 'append')
  committer = new Committer(ledger, () => {}, unexpected, unexpected)
  committer.isPaced = true
  ;[sent, acknowledged] = [0, 0]
})
afterEach(() => {
  vi.useRealTimers()
  ledger.close()
  rmSync(dir, { recursive: true })
})

function send(bytes = 100): void {
  const seq = ++sent
  const batch = { instance: 'a'.repeat(32), firstSeq: seq, lastSeq: seq, data: new Uint8Array(bytes), at: 0 }
  committer.push({ type: 'batch', ...batch }, () => acknowledged++)
}

it('commits steady batches once a second, and acknowledges only what is committed', () => {
  for (let tick = 0; tick < 100; tick++) {
    send()
    vi.advanceTimersByTime(100)
    committer.flushIfDue()
    expect([...ledger.entries()]).toHaveLength(acknowledged)
  }
  expect([commits.mock.calls.length, acknowledged]).toEqual([10, 91])
})

it.each([
  ['an end', () => committer.push({ type: 'note', kind: 'ended', body: {}, at: 0 })],
  ['a barrier', () => committer.barrier(() => {})],
  ['a burst', () => send(NETWORK_COMMIT_BYTES)],
])('does not let %s wait', (_, push) => {
  send()
  vi.advanceTimersByTime(100)
  expect(acknowledged).toBe(0)
  push()
  vi.advanceTimersByTime(10)
  expect(acknowledged).toBe(sent)
})

it('commits without a tick too', () => {
  send()
  vi.advanceTimersByTime(2000)
  expect(acknowledged).toBe(1)
})

it.each([
  ['a full disk, until it has rested', new Error('ENOSPC'), 2],
  ['a takeover, for good', new RankzeroError('FENCED', 'a higher term', ''), 0],
])('leaves the ledger alone after %s', (_, error, expected) => {
  const ignore = (): void => {}
  committer = new Committer(ledger, ignore, ignore, ignore)
  commits.mockImplementationOnce(() => {
    throw error
  })
  for (let i = 0; i < 2; i++) {
    send()
    expect(committer.flush()).toBe(false)
  }
  expect([commits.mock.calls.length, acknowledged]).toEqual([1, 0])
  vi.advanceTimersByTime(COMMIT_RETRY_MS)
  expect(acknowledged).toBe(expected)
})
