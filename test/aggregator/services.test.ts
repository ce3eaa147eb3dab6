/** How the services of a live aggregator are connected. */
import { crc32 } from 'node:zlib'
import { expect, it, onTestFinished, vi } from 'vitest'
import * as services from '../../lib/aggregator/services.ts'
import { readStatus } from '../../lib/ledger/run-directory.ts'
import * as session from '../../lib/session/core-session.ts'
import { encodeFrame, type Bodies } from '../../lib/wire/index.ts'
import { Trainer } from '../state/resume-desk.ts'
import { startAggregator } from './in-process.ts'

async function liveRun(diagnosis = true): Promise<services.ServedRun> {
  vi.spyOn(session, 'mayDrain').mockReturnValue(false)
  const built = vi.spyOn(services, 'withServices')
  const { exit } = await startAggregator({ diagnosis })
  const run = built.mock.results[0]?.value as services.ServedRun
  onTestFinished(async () => {
    run.lifetime.stop(0)
    await exit
    vi.restoreAllMocks()
  })
  return run
}

it.each(['local', 'network'])('closes rows on a %s disk before the run ends', async (disk) => {
  const { committer, state, ledger, clock } = await liveRun()
  committer.isPaced = disk === 'network'
  const at = clock()
  const rank = new Trainer(0, 1, at).train(0, 3, () => ({ loss: 1 }))
  const { instance, origin, seq } = rank
  for (const note of state.join(origin, 1, at, { ledgerBefore: null })) committer.push(note)
  committer.push({ type: 'batch', at, instance, firstSeq: 1, lastSeq: seq, data: rank.blob(1, seq) })
  await expect
    .poll(() => [...ledger.entries()].map((one) => one.type === 'note' && one.kind))
    .toContain('seal')
})

it('refuses an agent of another release, and warns once', async () => {
  const { intake, parts, clock } = await liveRun()
  const frame = Buffer.from(encodeFrame('BEAT', 0, { sentAt: clock(), instances: [] }))
  frame[0] = 1
  frame.writeUInt32LE(crc32(frame.subarray(0, -4)), frame.length - 4)
  const replies: string[] = []
  for (let i = 0; i < 2; i++) intake.take(frame, clock(), (type) => replies.push(type))
  expect(replies).toEqual(['REFUSE', 'REFUSE'])
  expect(parts.notices).toMatchObject([{ line: expect.stringMatching(/mixes releases .* rankzero sync$/) }])
})

it.each([true, false])('answers the probes in a heartbeat only with diagnosis (%s)', async (diagnosis) => {
  const { intake, fence, clock } = await liveRun(diagnosis)
  const identity = { id: 'p', host: 'h', pid: 1, rank: 0, worldSize: 1, role: 'default', startedAt: clock() }
  const answers: unknown[] = []
  const probes = [{ identity, revision: 1, alive: true, counters: {}, os: {}, records: [] }]
  for (const more of [{}, { probes }]) {
    const heartbeat: Bodies['BEAT'] = { sentAt: clock(), instances: [], ...more }
    intake.take(encodeFrame('BEAT', fence.term, heartbeat), clock(), (_, body) =>
      answers.push((body as Bodies['BEAT']).probes),
    )
  }
  expect(answers).toMatchObject([undefined, diagnosis ? [{ id: 'p' }] : undefined])
})

it('interrupts delivery when the run key is in doubt, but not when it is confirmed', async () => {
  const { lifetime, outboxes } = await liveRun()
  const interrupt = vi.spyOn(outboxes, 'interrupt')
  for (const why of ['the lease has expired', null]) lifetime.emit('keyInDoubt', why)
  expect(interrupt.mock.calls).toEqual([['the lease has expired']])
})

it('shows a fault of the ledger in the status while it lasts', async () => {
  const { lifetime, status, election } = await liveRun()
  const shown = ['I/O error', null].map((why) => {
    lifetime.emit('fault', why)
    status.write('if due')
    return readStatus(election.dir)?.fault
  })
  expect(shown).toEqual(['I/O error', null])
})

it('keeps the ledger writable after a status that is not the last', async () => {
  const { status, committer, clock } = await liveRun()
  status.write()
  committer.push({ type: 'note', kind: 'test', body: {}, at: clock() })
  expect(committer.flush()).toBe(true)
})
