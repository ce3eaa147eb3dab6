import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { Diagnosis } from '../../lib/aggregator/status/diagnosis.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import type { Observation, ProbeIdentity, ProbeReply } from '../../lib/record/diagnosis.ts'
import { State } from '../../lib/state/index.ts'
import { decodeBatch, decodeFrame, encodeFrame, type Bodies } from '../../lib/wire/index.ts'
import {
  ObservationDecoder,
  ObservationEncoder,
  type FullObservation,
  type WireObservation,
} from '../../lib/wire/observations.ts'

const IDENTITY: ProbeIdentity = { id: 'p', host: 'h', pid: 1, rank: 0, worldSize: 2, role: 'r', startedAt: 1 }
const RUNNING: Observation = { identity: IDENTITY, alive: true, counters: { steps: 1 }, os: {}, records: [] }

function overWire(sent: unknown): WireObservation {
  const body = { sentAt: 0, instances: [], probes: [sent] } as Bodies['BEAT']
  return decodeBeat(encodeFrame('BEAT', 1, body))[0]!
}

const decodeBeat = (frame: Uint8Array): WireObservation[] =>
  (decodeFrame(frame).body as { probes: WireObservation[] }).probes

/** The receiving side of a new aggregator. */
function aggregator(): (sent: WireObservation) => ProbeReply {
  const limits = { sealAfterMs: 10_000, joinTimeoutMs: 30_000, openRowsBytesMax: 2 ** 28 }
  const dir = mkdtempSync(join(tmpdir(), 'rz-observations-'))
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  onTestFinished(() => {
    ledger.close()
    rmSync(dir, { recursive: true })
  })
  const state = new State({ ...limits, decode: decodeBatch })
  const report = (line: string): void => expect.unreachable(line)
  const diagnosis = new Diagnosis({
    dir,
    state,
    committer: new Committer(ledger, (entry) => state.apply(entry), report, report),
    clock: () => 0,
    report,
    onHang: 'report',
  })
  return (sent) => diagnosis.observe([overWire(sent)], 0, 0)[0]!
}

test('observations that arrive are decoded exactly, whichever heartbeats and replies are lost', async () => {
  const identities = [IDENTITY, { ...IDENTITY, rank: 1, journal: 'j' }]
  const number = fc.integer().map((n) => n / 8)
  const heartbeat = fc.record({
    identity: fc.constantFrom(IDENTITY, IDENTITY, IDENTITY, ...identities),
    counters: fc.oneof(fc.record({ steps: number, group: number }), fc.record({ group: number })),
    os: fc.record({ state: fc.constant('R'), cpuMs: number, ioBytes: number }, { requiredKeys: [] }),
    records: fc.array(fc.tuple(fc.nat(), fc.string()), { maxLength: 2 }),
    lost: fc.constantFrom('nothing', 'nothing', 'nothing', 'heartbeat', 'reply'),
  })
  let compact = 0
  const property = fc.property(fc.array(heartbeat, { minLength: 30 }), (heartbeats) => {
    const encoder = new ObservationEncoder()
    let decoder: ObservationDecoder | undefined
    for (const { lost, ...fields } of heartbeats) {
      const observation = { ...fields, alive: true }
      const sent = overWire(encoder.encode(observation))
      if (lost === 'heartbeat') continue
      if (Array.isArray(sent)) {
        compact++
        expect(decoder!.decode(sent)).toEqual(observation)
      } else decoder = new ObservationDecoder(sent.revision, sent)
      if (lost === 'nothing') encoder.confirm(decoder!.revision)
    }
  })
  await fc.assert(property, { numRuns: 30 })
  expect(compact).toBeGreaterThan(0)
})

test('an aggregator that lacks the identity, or has another revision, gets it again', () => {
  const [encoder, first, restarted] = [new ObservationEncoder(), aggregator(), aggregator()]
  encoder.confirm(first(encoder.encode(RUNNING)).revision)
  const compact = encoder.encode(RUNNING)
  expect(compact).toEqual(['p', 1, [1], Array.from({ length: 6 }, () => null), []])
  expect(first(compact)).toEqual({ id: 'p', checked: 0, revision: 1 })
  expect(first(['p', 2, [1], [null], []])).toEqual({ id: 'p', checked: 0 })
  expect(encoder.confirm(restarted(compact).revision)).toBe(false)
  expect(restarted(encoder.encode(RUNNING))).toEqual({ id: 'p', checked: 0, revision: 1 })
})

test('observations are full until the aggregator confirms one', () => {
  const encoder = new ObservationEncoder()
  for (let i = 0; i < 3; i++) {
    expect(encoder.encode(RUNNING)).toMatchObject(RUNNING)
    expect(encoder.confirm(undefined)).toBe(true)
  }
})

test('an exit and a withdrawal are sent in full', () => {
  const encoder = new ObservationEncoder()
  encoder.confirm((encoder.encode(RUNNING) as FullObservation).revision)
  for (const end of [{ alive: false }, { withdrawn: true }, { os: { exit: 1 } }] as const) {
    expect(encoder.encode({ ...RUNNING, ...end })).toMatchObject({ ...RUNNING, ...end })
  }
})

test.each([
  [['p', 1, ['1'], [], []]],
  [['p', 1, [NaN], [], []]],
  [['p', -1, [], [], []]],
  [['p', 1, [], [1], []]],
  [['p', 1, [], [], [[0, 1]]]],
  [['p', 1]],
  [{ ...RUNNING, counters: { steps: '1' } }],
  [{ ...RUNNING, counters: [1] }],
])('the malformed observation %j is refused', (sent) => {
  expect(() => overWire(sent)).toThrow(expect.objectContaining({ code: 'PROTOCOL' }))
})
