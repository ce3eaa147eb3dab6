import { spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { lookAt } from '../../lib/reader/live-status.ts'
import { statusText } from '../../lib/cli/status/text.ts'
import { verdictOf } from '../../lib/reader/verdict.ts'
import { procStart } from '../../lib/journal/index.ts'
import { GOOD_HEALTH, NO_BOOKS, type RunStatus } from '../../lib/record/run-status.ts'
import { nodeChild } from '../ledger/processes.ts'
import { metricOf } from '../reader/ended-runs.ts'

const RUN = '20260101-000000-abcdef'
const host = hostname()
let dir: string
let found: { run: string; dir: string }
/** A pid that was alive and is not. */
let dead: number

beforeAll(async () => {
  const child: ChildProcess = spawn('true')
  await new Promise((resolve) => child.on('exit', resolve))
  dead = child.pid!
})
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-status-'))
  found = { run: RUN, dir: join(dir, RUN) }
  mkdirSync(found.dir)
})
afterEach(() => rmSync(dir, { recursive: true }))

const member = (rank: number, pid: number): RunStatus['members'][number] => ({
  rank,
  instance: 'i',
  attempt: 1,
  host,
  pid,
  procStart: 0,
  state: 'live',
  lastStep: 41,
  logged: 84,
  admitted: 80,
  lost: 0,
  pending: 4,
  refused: 0,
  backlogBytes: 0,
  lagMs: 250,
})

function write(status: Partial<RunStatus>): void {
  const whole: RunStatus = {
    run: RUN,
    key: 'k',
    project: 'p',
    name: 'n',
    dir: found.dir,
    host,
    term: 1,
    state: 'live',
    status: null,
    reason: null,
    fault: null,
    ranks: 2,
    startedAt: 1000,
    endedAt: null,
    updatedAt: 4000,
    params: [],
    metricCount: 1,
    failed: [],
    members: [member(0, process.pid), member(1, dead)],
    metrics: [
      {
        metric: 'loss',
        step: 41,
        value: 0.5,
        min: 0.25,
        max: 0.75,
        minRank: 1,
        maxRank: 0,
        count: 2,
        expected: 2,
        sealed: false,
      },
    ],
    processes: [{ role: 'aggregator', host, pid: process.pid, procStart: 0 }],
    backends: [{ name: 'local', state: 'live', pending: 3 }],
    books: { ...NO_BOOKS, logged: 168, admitted: 160, merged: 157, pending: 8, open: 3 },
    health: GOOD_HEALTH,
    ...status,
  }
  writeFileSync(join(found.dir, 'status.json'), JSON.stringify(whole))
}

describe('status says what the aggregator cannot say of itself', () => {
  test('it lives: its picture stands', () => {
    write({})
    expect(lookAt(found)).toMatchObject({ state: 'live', processes: [{ alive: true }] })
    expect(lookAt(found).remedy).toBeUndefined()
  })
  test('it is dead with everyone else: interrupted, ranks gone, and sync is the remedy', () => {
    write({ processes: [{ role: 'aggregator', host, pid: dead, procStart: 0 }], members: [member(1, dead)] })
    const status = lookAt(found)
    expect(status).toMatchObject({ state: 'interrupted', remedy: `rankzero sync ${RUN} --dir ${dir}` })
    expect(status.members.map(({ state }) => state)).toEqual(['gone'])
  })
  test("its pid is someone else's by now: interrupted", () => {
    const { pid } = process
    const processes = [{ role: 'aggregator', host, pid, procStart: procStart(pid) + 1 }]
    write({ processes, members: [member(1, dead)] })
    expect(lookAt(found).state).toBe('interrupted')
  })
  test('a rank lives: it starts an agent, and that one an aggregator', () => {
    write({ processes: [{ role: 'aggregator', host, pid: dead, procStart: 0 }] })
    const status = lookAt(found)
    expect(status).toMatchObject({
      state: 'recovering', remedy: expect.stringContaining(`its rank 0 (pid ${process.pid})`),
    })
    expect(status.members.map(({ state }) => state)).toEqual(['live', 'gone'])
  })
  test('its supervisor lives: that one starts another', () => {
    const supervisor = { role: 'supervisor', host, pid: process.pid, procStart: 0 }
    write({ processes: [supervisor, { role: 'aggregator', host, pid: dead, procStart: 0 }] })
    expect(lookAt(found)).toMatchObject({
      state: 'recovering',
      remedy: expect.stringContaining(`its supervisor (pid ${process.pid}) is starting a new aggregator`),
    })
  })

  describe('it is on another host', () => {
    const away = {
      host: 'elsewhere', members: [{ ...member(0, 1), host: 'elsewhere' }],
      processes: [{ role: 'aggregator', host: 'elsewhere', pid: 1, procStart: 0 }],
    }
    const seen = (): string => statusText(lookAt(found), Date.now()).split('\n')[1]!
    test('and has just painted: live, with the age of what we know', () => {
      write({ ...away, updatedAt: Date.now() - 500 })
      expect(lookAt(found)).toMatchObject({ state: 'live', processes: [{ alive: null }] })
      expect(seen()).toMatch(/^state {6}live, running for .*, last seen \d+ ms ago$/)
    })
    test('and was not heard of for a while, with its lock free: interrupted', () => {
      write({ ...away, updatedAt: Date.now() - 60_000 })
      expect(lookAt(found).state).toBe('interrupted')
      expect(seen()).toMatch(/^state {6}interrupted, ran for .*, last seen 1 min 0\d s ago$/)
    })
    test('and has an agent on a third one, which may take over: recovering', () => {
      const agent = { role: 'agent', host: 'third', pid: 2, procStart: 0 }
      write({ ...away, processes: [agent, ...away.processes], updatedAt: Date.now() - 16_000 })
      expect(lookAt(found).state).toBe('recovering')
    })
    test('and holds its lock: it is there, however old its picture is', async () => {
      write({ ...away, updatedAt: Date.now() - 60_000 })
      const holder = nodeChild('lock.mjs', join(found.dir, 'term.lock'))
      await holder.next()
      expect(await holder.ask('try')).toMatchObject({ held: true })
      expect(lookAt(found).state).toBe('recovering')
      await holder.kill()
      expect(lookAt(found).state).toBe('interrupted')
    })
  })
  test('the run has ended: that everyone is gone is as it should be', () => {
    write({
      state: 'ended',
      status: 'finished',
      processes: [{ role: 'aggregator', host, pid: dead, procStart: 0 }],
    })
    expect(lookAt(found)).toMatchObject({ state: 'ended', processes: [{ alive: false }] })
  })
  test('it died before its first picture', () => {
    const remedy = expect.stringContaining('sync')
    expect(lookAt(found)).toMatchObject({ run: RUN, state: 'interrupted', remedy })
  })
})

describe('for people', () => {
  test('a resumed run is at the step of its live ranks, not of an earlier launch', () => {
    const earlier = { ...member(0, 1), state: 'ended', lastStep: 900 }
    write({ members: [earlier, { ...member(0, process.pid), attempt: 2, lastStep: 510 }] })
    expect(verdictOf(lookAt(found), 4200).text).toContain('at step 510,')
  })

  test('one screen holds the run, its ranks and its metrics', () => {
    write({})
    const text = statusText(lookAt(found), 4200)
    const lines = text.split('\n')
    expect(lines.slice(0, 9)).toEqual([
      `run        ${RUN}  p · n`,
      'state      live, running for 3.2 s',
      'key        k',
      'ranks      2 of 2, 2 live',
      'points     168 logged, 0 lost, 8 pending',
      'backend    local live, 3 pending',
      `processes  aggregator ${process.pid} on ${host}`,
      `directory  ${found.dir}`,
      '',
    ])
    expect(lines[10]).toMatch(/^ {3}0 {8}1 {2}live {5}41 {6}84 {8}4 {2}250 ms {2}/)
    expect(lines.slice(-3)).toEqual([
      'metric  step  value  min (rank)  max (rank)  ranks',
      'loss     41*    0.5  0.25 (1)    0.75 (0)    2/2',
      '',
    ])
  })
  test('of many ranks those that need a look are listed, the rest is counted', () => {
    const members = Array.from({ length: 40 }, (_, rank) => ({ ...member(rank, 1), lastStep: 100 + rank }))
    members[30]!.state = 'rank-conflict'
    write({ members })
    const text = statusText(lookAt(found), 4200)
    expect(text).toMatch(/^ {2}30 {8}1 {2}rank-conflict/m)
    expect(text).toMatch(/^ {3}0 {8}1 {2}live/m)
    expect(text).toContain('… 24 more ranks (see --json)')
  })
  const row = (metric: string, step: number) => metricOf(metric, 1, { step })
  test.each([
    ['between two optimizers', 11, 9, true],
    ['behind the logged steps', 16, 17, true],
    ['without an optimizer', 9, 9, false],
    ['at an unknown step', null, 9, false],
  ])('the steps of a crash %s say what they count', (_, step, lastStep, hasNote) => {
    const members = [{ ...member(0, 77), lastStep }]
    const failure = { ...members[0]!, exit: 1, signal: null, cause: 'pidfd', at: 4000, recovered: false }
    const crash = { id: 'c', kind: 'crash', level: 'error', message: '', at: 4000 } as const
    write({ members, failed: [failure], findings: [{ ...crash, ranks: [0], step, failure }] })
    const text = statusText(lookAt(found), 4200)
    expect(text).toContain(`exited with status 1, last logged step ${lastStep}\n`)
    expect(/^steps +the crash's step (\w+) counts optimizer steps/m.exec(text)?.[1]).toBe(
      hasNote ? `${step}` : undefined,
    )
  })
  test.each([
    [62, [row('loss', 9), row('torch/lr', 62)], '9'],
    [62, [row('loss', 62), row('val', 9), row('torch/lr', 62)], undefined],
    [62, [row('torch/lr', 62)], undefined],
    [62, [row('loss', 9)], undefined],
  ])("a rank's step that only automatic metrics have is explained (%#)", (lastStep, metrics, end) => {
    write({ members: [{ ...member(0, 77), lastStep }], metrics })
    const note = /includes the automatic torch\/\* metrics; the script's metrics end at step (\d+)/
    expect(note.exec(statusText(lookAt(found), 4200))?.[1]).toBe(end)
  })
  test.each([
    ['finished', 0, '2 (logging on rank 0 only)'],
    ['failed', 0, '2 (logging on rank 0 only)'],
    ['killed', 0, '2 (logging on rank 0 only)'],
    ['partial', 0, '1 of 2'],
    ['failed', 1, '1 of 2'],
  ])('a %s run in which only rank %i logged has the ranks "%s"', (status, rank, expected) => {
    write({ state: 'ended', status, endedAt: 4000, members: [{ ...member(rank, 77), state: 'ended' }] })
    expect(statusText(lookAt(found), 4200)).toContain(`\nranks      ${expected}\n`)
  })
  test('failures say who, where, how and how far', () => {
    const left = { exit: null, signal: 'SIGKILL', cause: 'pidfd', at: 4000, recovered: true }
    write({ failed: [{ ...member(1, 77), ...left }] })
    const text = statusText(lookAt(found), 4200)
    const how = 'was killed by SIGKILL, last logged step 41 (recovered)'
    expect(text).toContain(`failed     rank 1 on ${host} (pid 77) ${how}\n`)
  })
})
