/** The cases of scenario/state-steps.json for the Node client, with its journal and the ledger in memory. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { inheritedChunks } from '../../lib/fork/history.ts'
import { statusPath } from '../../lib/ledger/run-paths.ts'
import * as attach from '../../lib/logger/selection/attach.ts'
import type { AgentKeeper } from '../../lib/logger/keeper.ts'
import { WorkerRun, type RunFacts } from '../../lib/logger/worker-run.ts'
import { nextStepAt } from '../../lib/query/next-step.ts'
import type { Kind } from '../../lib/record/index.ts'
import { parseState, STATE_KEY } from '../../lib/record/run-state.ts'
import { continuationsOf } from '../../lib/state/rewinds/continuations.ts'
import { scratch } from '../journal/helpers.ts'
import { CASES } from '../scenario/state-steps.ts'
import { Desk, finish } from '../state/desk.ts'
import { finalRows, newDesk, Trainer } from '../state/resume-desk.ts'
import { FakeJournal } from './fake-journal.ts'

/** Hands each record to a simulated agent. */
class SentJournal extends FakeJournal {
  readonly sender: Trainer

  constructor(sender: Trainer) {
    super()
    this.sender = sender
    Object.assign(this, { instance: sender.instance })
  }

  override commit(layout: number, count: number, step: number, weight: number): void {
    super.commit(layout, count, step, weight)
    const value = this.records.at(-1)!.values[0]!
    this.sender.log(value === 0 ? { val: 0 } : { loss: value }, step, { time: Date.now() })
  }

  override payload(kind: Exclude<Kind, typeof Kind.values>, body: object): boolean {
    this.sender.say(kind, body, Date.now())
    return true
  }
}

const KEEPER = { look: () => {} } as unknown as AgentKeeper

let root: string
/** By run directory. */
const desks = new Map<string, Desk>()
const saved = new Map<string, ReturnType<WorkerRun['stateDict']>>()

beforeEach(() => {
  root = scratch('disk')
  vi.useFakeTimers({ toFake: ['Date'], now: 1e6 })
  vi.spyOn(attach, 'ask').mockImplementation((_, args) => {
    const flags = parseArgs({ args: [...args], strict: false }).values as Record<string, string>
    const { ledger, state } = new Desk(desks.get(flags['run-dir']!)!.ledger)
    const next = finish(nextStepAt(ledger, state, parseState(flags['state'])!, Number(flags['rank'])))!
    return next.isDoubtful ? { step: -1 } : { step: next.step }
  })
})
afterEach(() => vi.useRealTimers())

/** What `init()` learns about the run: `k`, unless the first command asks for a new one or a fork. */
function open([command, name]: string[]): { desk: Desk; facts: Partial<RunFacts> } {
  const run = command === 'new' || command === 'fork' ? command : 'k'
  const [dir, parent] = [join(root, run), join(root, 'k')]
  const [resumed, desk] = [desks.has(dir), desks.get(dir) ?? newDesk()]
  desks.set(dir, Object.assign(desk, { now: Date.now() }))
  const { lastSteps = [], continuations } = continuationsOf(desk.state)
  const facts = { run, resumed, lastStep: lastSteps[0]?.step ?? null, continuation: continuations?.[0] }
  if (command !== 'fork') return { desk, facts }
  const [{ ledger, state }, forkState] = [desks.get(parent)!, saved.get(name!)![STATE_KEY]]
  mkdirSync(parent)
  writeFileSync(statusPath(parent), JSON.stringify({ run: 'k', ...continuationsOf(state) }))
  const options = { run, fork: { run: 'k', step: 0, at: forkState }, clock: Date.now, onAsset: () => {} }
  for (const chunk of inheritedChunks(ledger, options)) desk.commit(chunk?.drafts ?? [])
  return { desk, facts: { ...facts, open: { source: 'test', forkFrom: parent, forkState } } }
}

/** Yields at each `meet`. */
function* train(
  desk: Desk,
  sender: Trainer,
  facts: Partial<RunFacts>,
  commands: string[][],
): Generator<void> {
  const { rank, worldSize, localRank, node, meeting } = sender.origin
  const place = { rank, worldSize, localRank, node, meeting, dir: root, run: null, isPod: false }
  const settings = { open: { source: 'test' }, described: {}, config: {}, exitTimeoutMs: 0, capture: false }
  const hooks = { isSupervised: () => true, onEnd: () => {} }
  const run = new WorkerRun({ ...place, ...settings, ...hooks, ...facts }, new SentJournal(sender), KEEPER)
  run.define('loss', { best: 'min' })
  for (const [name, first = '', second] of commands) {
    vi.setSystemTime((desk.now = Date.now() + 100))
    if (name === 'log') for (let i = 0; i < Number(first); i++) run.log({ loss: Number(second) })
    if (name === 'eval') for (let i = 0; i < Number(first); i++) run.log({ val: 0 })
    if (name === 'save') saved.set(first, run.stateDict())
    if (name === 'load') run.loadStateDict(saved.get(first)!)
    if (name === 'best') expect(run.summary.best).toEqual({ loss: Number(first) })
    desk.take(sender)
    if (name === 'meet') yield
  }
  void run.end()
}

function runJob(ranks: string[], job: number): Desk {
  vi.setSystemTime(Date.now() + 60_000)
  const commands = ranks.map((line) => line.split(', ').map((command) => command.split(' ')))
  const { desk, facts } = open(commands[0]![0]!)
  const meeting = String(job + 1).repeat(32)
  const senders = ranks.map((_, rank) => new Trainer(rank, ranks.length, Date.now(), { meeting }))
  let running = senders.map((one, rank) => train(desk.join(one), one, facts, commands[rank]!))
  while (running.length > 0) running = running.filter((one) => one.next().done !== true)
  for (const one of senders) desk.take(one).end(one)
  return desk.drain()
}

it.for(CASES.filter(({ needsMatching }) => needsMatching !== true))('$name', ({ jobs, curve }) => {
  const rows = finalRows(jobs.map(runJob).at(-1)!).filter(([metric]) => metric === 'loss')
  expect(rows.map(([, step, value]) => `${step}:${value}`).join(' ')).toBe(curve)
})
