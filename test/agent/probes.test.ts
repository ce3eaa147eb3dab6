import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Notes } from '../../lib/agent/notes.ts'
import { HEARTBEAT_CHARS_MAX } from '../../lib/agent/probes/limits.ts'
import { Probes, removeEndedProbes } from '../../lib/agent/probes/probes.ts'
import { HAS_PROC } from '../../lib/base/platform.ts'
import { bootId, newInstanceId, pidNamespace, procStart } from '../../lib/journal/index.ts'
import type { Observation } from '../../lib/record/diagnosis.ts'
import { decodeFrame, encodeFrame } from '../../lib/wire/index.ts'
import type { FullObservation } from '../../lib/wire/observations.ts'
import { makePlace, originOf, type Place } from './place.ts'

/** No process has this start time. */
const DEAD = { procStart: 2 }

let place: Place
let probes: Probes
let logged: string[]

function open(meeting = place.options.meeting): Probes {
  const notes = Object.assign(new Notes(), { once: (line: string) => void logged.push(line) })
  const owners = () => [originOf(place, { startedAt: 1000 })]
  return new Probes({ shm: place.shm, meeting, node: hostname(), notes, owners })
}

beforeEach(() => {
  place = makePlace()
  logged = []
  probes = open()
})
afterEach(() => place.remove())

/** The files of a probe in this process, unless `fields` say otherwise. */
function writeProbe(fields: Record<string, unknown> = {}) {
  const instance = newInstanceId()
  const directory = join(place.shm, `${instance}.probe`)
  const identify = (more: Record<string, unknown>): void => {
    const own = { pid: process.pid, procStart: procStart(process.pid), pidns: pidNamespace() }
    const identity = {
      version: 2,
      instance,
      ...own,
      bootId: bootId(),
      node: hostname(),
      startedAt: 2000,
      rank: 0,
      worldSize: 1,
      role: 'default',
      pool: false,
      meeting: place.options.meeting,
      counters: ['steps', 'stepOffset'],
      ...fields,
      ...more,
    }
    writeFileSync(join(directory, 'new'), JSON.stringify(identity))
    renameSync(join(directory, 'new'), join(directory, 'identity.json'))
  }
  const count = (steps: number): void =>
    writeFileSync(join(directory, 'counters'), Float64Array.of(steps, NaN))
  const append = (text: string, file = 0): void =>
    appendFileSync(join(directory, `records-${file}.jsonl`), text)
  const emit = (record: object, file = 0): void => append(`${JSON.stringify(record)}\n`, file)
  mkdirSync(directory)
  identify({})
  count(0)
  return { id: instance, directory, identify, count, append, emit }
}

/** What the aggregator would receive. */
function heartbeat(from = probes): Observation[] {
  from.read()
  const { body } = decodeFrame(
    encodeFrame('BEAT', 1, { sentAt: 0, instances: [], probes: from.observations() }),
  )
  return (body as { probes: Observation[] }).probes
}

const recordsOf = ({ records }: Observation): unknown[] =>
  records.map(([, json]) => JSON.parse(json) as unknown)
const confirm = ({ identity: { id }, records }: Observation): void =>
  probes.replied([{ id, checked: (records.at(-1)?.[0] ?? -1) + 1 }])

test('reports counters, /proc facts and each whole record once, across files', () => {
  const probe = writeProbe()
  probe.count(7)
  probe.append('{"type":"a"}\nnot json\n{"no":"type"}\n{"type":"é')
  const [first] = heartbeat()
  expect(first).toMatchObject({ alive: true, os: HAS_PROC ? { state: 'R' } : {} })
  expect(first!.counters).toEqual({ steps: 7 })
  expect((first!.os.rssBytes ?? 0) > 1e6).toBe(HAS_PROC)
  expect(recordsOf(first!)).toEqual([{ type: 'a' }])
  probe.append('"}\n')
  probe.emit({ type: 'c' }, 1)
  expect(recordsOf(heartbeat()[0]!)).toEqual([{ type: 'é' }, { type: 'c' }])
  expect(probes.hasNews).toBe(false)
})

test('a live process that has left the run is reported as gone at once, with its last records', () => {
  const probe = writeProbe({ counters: ['left'] })
  expect(heartbeat()).toMatchObject([{ alive: true }])
  probe.emit({ type: 'last' })
  probe.count(1)
  const [last] = heartbeat()
  expect([last!.alive, recordsOf(last!)]).toEqual([false, [{ type: 'last' }]])
})

test('a new connection gets the unchecked records and the newest of each type, with the same numbers', () => {
  const probe = writeProbe()
  for (const n of [1, 2]) probe.emit({ type: 'a', n })
  confirm(heartbeat()[0]!)
  for (const n of [3, 4]) probe.emit({ type: 'b', n })
  heartbeat()
  probes.rewind()
  const [again] = heartbeat()
  expect(recordsOf(again!)).toMatchObject([{ n: 2 }, { n: 3 }, { n: 4 }])
  expect(heartbeat(open())[0]!.records.slice(1)).toEqual(again!.records)
})

test('a death is reported with the last records, and the files go once those are checked', () => {
  const dead = [0, 1, 2].map(() => writeProbe(DEAD))
  const text = 'x'.repeat(HEARTBEAT_CHARS_MAX / 20)
  for (const probe of dead) for (let n = 0; n < 10; n++) probe.emit({ type: 'a', text })
  const first = heartbeat()
  expect(first.map(({ alive, records }) => [alive, records.length])).toEqual([
    [false, 10],
    [true, 9],
    [true, 0],
  ])
  const second = heartbeat()
  expect(second.map(({ alive }) => alive)).toEqual([false, false, false])
  expect(dead.every(({ directory }) => existsSync(directory))).toBe(true)
  for (const one of [...first, ...second]) confirm(one)
  expect(dead.some(({ directory }) => existsSync(directory))).toBe(false)
  expect(heartbeat()).toEqual([])
  probes.rewind()
  expect(heartbeat()).toHaveLength(3)
})

test('ignores other jobs, other nodes and leftovers, and survives damaged files', () => {
  writeProbe({ meeting: 'f'.repeat(32) })
  writeProbe({ node: 'elsewhere' })
  writeProbe({ ...DEAD, startedAt: 1 })
  writeProbe({ rank: -5 })
  writeProbe({ version: 1 })
  writeFileSync(join(writeProbe().directory, 'identity.json'), '{')
  const good = writeProbe()
  expect(heartbeat().map(({ identity }) => identity.id)).toEqual([good.id])
  expect(logged).toEqual(Array(3).fill(expect.stringContaining('cannot read the probe')))
})

test('sends the identity until it is confirmed, and again after a change, a reconnect or its loss', () => {
  const { id, identify, emit } = writeProbe()
  const next = (): FullObservation => heartbeat()[0] as FullObservation
  const isCompact = (): boolean => Array.isArray(next())
  const { revision } = next()
  // The aggregator has not kept the identity.
  probes.replied([{ id, checked: 0 }])
  expect(isCompact()).toBe(false)
  probes.replied([{ id, checked: 0, revision }])
  expect(isCompact()).toBe(true)

  identify({ rank: 3, worldSize: 4 })
  const changed = next()
  expect(changed.identity.rank).toBe(3)
  probes.replied([{ id, checked: 0, revision }])
  expect(isCompact()).toBe(false)
  const confirmChange = (): void => probes.replied([{ id, checked: 0, revision: changed.revision }])
  confirmChange()
  expect(isCompact()).toBe(true)

  probes.rewind()
  expect(isCompact()).toBe(false)
  confirmChange()
  emit({ type: 'a' })
  expect(isCompact()).toBe(true)
  probes.replied([{ id, checked: 0 }])
  expect(recordsOf(next())).toEqual([{ type: 'a' }])
})

test('a directory that vanishes was a wrapper, unless its process has trained', () => {
  const [wrapper, rank] = [writeProbe(), writeProbe()]
  rank.count(3)
  heartbeat()
  for (const { directory } of [wrapper, rank]) rmSync(directory, { recursive: true })
  const [first, second] = heartbeat()
  expect(first).toMatchObject({ identity: { id: wrapper.id }, withdrawn: true })
  expect(second).toMatchObject({ identity: { id: rank.id }, alive: false, counters: { steps: 3, exited: 1 } })
  expect(second).not.toHaveProperty('withdrawn')
})

test('a process that begins a later run moves there, without the records of the earlier one', () => {
  const [job, meeting] = [place.options.meeting, 'e'.repeat(32)]
  const later = open(meeting)
  const probe = writeProbe()
  probe.emit({ type: 'old', at: Date.now() - 5000 })
  expect([heartbeat().length, heartbeat(later).length]).toEqual([1, 0])
  probe.identify({ job, meeting })
  probe.emit({ type: 'new', at: Date.now() })
  expect(heartbeat()).toMatchObject([{ withdrawn: true, records: [] }])
  expect(recordsOf(heartbeat(later)[0]!)).toMatchObject([{ type: 'new' }])
})

test('a rank that never calls init() moves to the run of its launch', () => {
  const [job, meeting] = [place.options.meeting, 'e'.repeat(32)]
  const launch = { worldSize: 3, parentPid: 7, isFirstRun: true }
  writeProbe({ ...launch, rank: 1 })
  writeProbe({ ...launch, rank: 2, parentPid: 8 })
  writeProbe({ ...launch, job, meeting, journal: newInstanceId() })
  const ranksOf = (source: Probes) =>
    heartbeat(source)
      .map(({ identity }) => identity.rank)
      .sort((a, b) => a - b)
  expect([ranksOf(probes), ranksOf(open(meeting))]).toEqual([[2], [0, 1]])
})

test('in another PID namespace, the lock tells whether a process lives, and which it is', async () => {
  const probe = writeProbe({ pid: 1, pidns: 1 })
  const hold =
    'import fcntl, sys; f = open(sys.argv[1], "w"); fcntl.lockf(f, fcntl.LOCK_EX); print(); input()'
  expect(heartbeat()).toEqual([])
  const child = spawn('python3', ['-u', '-c', hold, join(probe.directory, 'lock')])
  await once(child.stdout, 'data')
  child.kill('SIGSTOP')
  try {
    await expect.poll(() => heartbeat()[0]).toMatchObject({ alive: true, os: HAS_PROC ? { state: 'T' } : {} })
  } finally {
    child.kill('SIGKILL')
  }
  await expect.poll(() => heartbeat()[0]).toMatchObject({ alive: false })
})

test('a leaving agent removes only the ended probes of its own job', () => {
  const { meeting } = place.options
  const other = 'f'.repeat(32)
  const all = [DEAD, { ...DEAD, job: meeting, meeting: other }, {}, { ...DEAD, meeting: other }].map(
    writeProbe,
  )
  removeEndedProbes(place.shm, meeting, hostname())
  expect(all.map(({ directory }) => existsSync(directory))).toEqual([false, false, true, true])
})
