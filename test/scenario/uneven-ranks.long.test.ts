/** Ranks that log differently, and values that a row cannot show: from each client to rows and warnings. */
import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { Intake } from '../../lib/aggregator/intake.ts'
import { MatchQueues } from '../../lib/aggregator/matching/match-queues.ts'
import { RowChecks } from '../../lib/aggregator/status/row-checks.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import type { RowWarning } from '../../lib/record/run-status.ts'
import { encodeFrame, type Bodies, type FrameType } from '../../lib/wire/index.ts'
import { finalWarnings } from '../aggregator/row-checks-kit.ts'
import { FakeJournal } from '../logger/fake-journal.ts'
import { NpmPlace, ok } from '../packages/npm.ts'
import { BIN, WheelPlace } from '../packages/wheel.ts'
import { CLIENT, script, VENV_PYTHON } from '../python/kit.ts'
import { sized } from '../setup/tier.ts'
import type { Desk } from '../state/desk.ts'
import { launchOf, newDesk } from '../state/resume-desk.ts'
import type { Place } from './harness.ts'

type Values = Record<string, number>
interface Call {
  values: Values
  step?: number
}
type Journal = [step: number, values: Values, mark: number][]

const designs = fc.record({
  ranks: fc.integer({ min: 2, max: 4 }),
  epochs: fc.integer({ min: 2, max: 4 }),
  batches: fc.integer({ min: 2, max: 12 }),
  /** Who differs: one rank, or none. */
  odd: fc.constantFrom(0, 0, 0, 1, null),
  passesSteps: fc.constantFrom(false, false, false, true),
  evaluationBatches: fc.constantFrom(0, 1, 1, 3, 20),
  sharesEpoch: fc.boolean(),
  logsInitialValue: fc.boolean(),
  logsMoreKeys: fc.boolean(),
  /** Without a clock, this is ambiguous. */
  hasFewerBatches: fc.constantFrom(false, false, false, true),
})
type Design = typeof designs extends fc.Arbitrary<infer One> ? One : never

/** The loss of a batch is its number, so a row that mixes batches has several values. */
function callsOf(design: Design, rank: number): Call[] {
  const isOdd = design.odd === rank
  const hasExtras = isOdd || design.odd === null
  const calls: Call[] = []
  let step = 0
  const log = (values: Values): number => calls.push(design.passesSteps ? { values, step } : { values })
  if (hasExtras && design.logsInitialValue) log({ parameters: 5 })
  for (let epoch = 0; epoch < design.epochs; epoch++) {
    const shared: Values = design.sharesEpoch ? { epoch } : {}
    for (let batch = 0; batch < design.batches - Number(isOdd && design.hasFewerBatches); batch++) {
      step = 1 + 100 * epoch + batch
      log({ ...shared, loss: step, ...(hasExtras && design.logsMoreKeys && { lr: 0.1 }) })
    }
    step = 50 + 100 * epoch
    const scores = hasExtras ? design.evaluationBatches : 0
    for (let batch = 0; batch < scores; batch++, step++) log({ ...shared, score: batch })
  }
  return calls
}

function nodeJournal(calls: readonly Call[]): Journal {
  const journal = new FakeJournal()
  const recorder = new Recorder(journal, () => {})
  for (const { values, step } of calls) recorder.log(values, step)
  return journal.records.map(({ names, values, step, mark = 0 }) => [
    step,
    Object.fromEntries(names.map((name, i) => [name, values[i]!])),
    mark,
  ])
}

function journalsOf(api: string, jobs: Call[][][]): Journal[][] {
  if (api === 'node') return jobs.map((job) => job.map(nodeJournal))
  const done = spawnSync(VENV_PYTHON, ['-m', 'test.scenario.uneven_ranks'], {
    cwd: resolve(import.meta.dirname, '../..'),
    env: { ...process.env, PYTHONPATH: CLIENT, MLFLOW_DISABLE_TELEMETRY: 'true' },
    input: JSON.stringify([api, jobs]),
    encoding: 'utf8',
    maxBuffer: 1 << 28,
  })
  expect(done.status, done.stderr).toBe(0)
  return JSON.parse(done.stdout) as Journal[][]
}

/** Sends the journals through the aggregator's intake, the highest rank first. */
async function ingest(journals: readonly Journal[]): Promise<{ desk: Desk; warnings: RowWarning[] }> {
  const [desk, ranks] = [newDesk(), launchOf(journals.length, 1000)]
  const fail = (line: string): never => {
    throw new Error(line)
  }
  const committer = new Committer(desk.ledger, (entry, batch) => desk.state.apply(entry, batch), fail, fail)
  const { meeting } = ranks[0]!.origin
  const run = { run: 'r', dir: '/', meeting, ledger: desk.ledger.id, startedAt: 0, term: 1 }
  const options = { state: desk.state, committer, clock: () => desk.now, report: fail }
  const matching = new MatchQueues(options)
  const checks = new RowChecks(options, (firstMember) => matching.reports(firstMember))
  const served = { ...run, matching, key: () => 'k', open: () => true, state: () => 'live' }
  const intake = new Intake(served, desk.state, committer, fail)
  const send = <Type extends FrameType>(type: Type, body: Bodies[Type]): void => {
    intake.take(encodeFrame(type, 1, body), desk.now, () => {})
    committer.flush()
  }
  const instances = ranks.map(({ origin }) => ({ origin, first: 1, next: 1, logged: 0, ledger: null }))
  send('HELLO', {
    agent: 'ab',
    host: 'n0',
    pid: 2,
    run: null,
    meeting,
    protocol: 1,
    sentAt: desk.now,
    instances,
  })
  for (const one of ranks.toReversed()) {
    for (const [step, values, mark] of journals[one.origin.rank]!)
      one.log(values, step, { time: ++one.time, mark })
    send('BATCH', one.blob())
  }
  const departure = { exit: 0, signal: null, cause: 'end-record' } as const
  for (const { instance, seq, logged } of ranks)
    send('END', { instance, seq, logged, lost: 0, refused: 0, at: desk.now, departure })
  matching.delaysEnd(desk.now)
  matching.close()
  committer.stopGrouping()
  committer.flush()
  return { desk, warnings: await finalWarnings(desk, checks) }
}

const lossesOf = (journal: Journal): [step: number, loss: number][] =>
  journal.flatMap(([step, { loss }]) => (loss === undefined ? [] : [[step, loss]]))

it.each(['node', 'python', 'wandb', 'comet', 'tensorboard', 'mlflow'])(
  "each row has one batch, at rank 0's step: %s",
  async (api) => {
    const all = await fc.sample(designs, { numRuns: sized({ long: 50, full: 500 }) })
    const jobs = all.map((one) => Array.from({ length: one.ranks }, (_, rank) => callsOf(one, rank)))
    let drifted = 0
    for (const [i, journals] of journalsOf(api, jobs).entries()) {
      const [design, { desk, warnings }] = [all[i]!, await ingest(journals)]
      const about = JSON.stringify(design)
      const isUnequal = design.hasFewerBatches && design.odd !== null
      const kinds = warnings.map(({ kind }) => kind)
      // Where each name is a call, the evaluations of one rank are further calls of `epoch`.
      const hasMoreEpochs = design.sharesEpoch && design.evaluationBatches > 0 && design.odd !== null
      const isAmbiguous = ['tensorboard', 'mlflow'].includes(api) && hasMoreEpochs && !design.passesSteps
      if (!isAmbiguous)
        expect(kinds, about).toEqual(isUnequal && !design.passesSteps ? ['unequal-calls'] : [])
      expect([...points(desk.ledger, { metric: 'loss' })], about).toHaveLength(
        journals.flatMap(lossesOf).length,
      )
      if (isUnequal || (isAmbiguous && api !== 'mlflow' && kinds.length > 0)) continue
      const [first, second] = journals.map(lossesOf)
      drifted += Number(String(first) !== String(second))
      expect([...rows(desk.ledger, { metric: 'loss' })], about).toMatchObject(
        first!.map(([step, loss]) => ({ step, min: loss, max: loss, count: design.ranks })),
      )
    }
    // MLflow numbers each metric by itself, so other calls cannot shift it.
    expect(drifted > 0).toBe(api !== 'mlflow')
  },
)

describe('an installed package', () => {
  const UNEQUAL = /rank 0 logged 'extra' without a step in 5 calls, and rank 1 in 6\. .* Pass a step= .*/g
  const CHILDREN = /several processes of one rank .* at one step in 'fixed', and .*/g
  const REPEATS = /several values at one step in 'size' and 'return', and .*/g

  async function expectWarnings(place: Place, stderr: string, patterns: readonly RegExp[]): Promise<void> {
    const status = (await place.run(['status'])).stdout
    for (const pattern of patterns) {
      const lines = stderr.match(pattern) ?? []
      expect(lines, stderr).toHaveLength(1)
      expect(status).toContain(lines[0])
    }
    expect(place.picture()?.rowWarnings).toHaveLength(patterns.length)
  }

  /** The loss of a batch is its number plus the rank. */
  function expectLosses(place: Place, steps: readonly number[]): void {
    expect(place.rows('latest', '--metric', 'loss')).toMatchObject(
      steps.map((step, batch) => ({ step, min: batch, max: batch + 1, count: 2 })),
    )
  }

  /** Children have logged `reward` at once and `trial` in turn, without a step. */
  function expectChildValues(place: Place, values: readonly number[]): void {
    for (const metric of ['reward', 'trial']) {
      const kept = place.points('latest', '--metric', metric).filter(({ superseded }) => !superseded)
      expect(kept.map(({ value }) => Number(value)).sort((a, b) => a - b)).toEqual(values)
    }
  }

  it('merges the batches of a Python job, and warns once of each problem', async () => {
    const place = new WheelPlace({ RANKZERO_EXIT_TIMEOUT: '60', RANKZERO_PROVENANCE: 'no' })
    onTestFinished(() => place.dispose())
    const trainer = `
import multiprocessing, os, wandb
from tensorboardX import SummaryWriter
multiprocessing.set_start_method("fork")

def play(name, value, others):
    others.wait()
    wandb.log({name: value, "lives": 3})
    if name == "reward":
        wandb.log({"fixed": value}, step=50)

def start(name, value, others):
    child = multiprocessing.Process(target=play, args=(name, value, others))
    child.start()
    return child

wandb.init()
for epoch in range(5):
    for batch in range(2):
        wandb.log({"loss": 2 * epoch + batch + int(os.environ["RANK"])})
    if os.environ["RANK"] == "0":
        wandb.log({"accuracy": 1})
together = multiprocessing.Barrier(2)
for child in [start("reward", value, together) for value in (1, 2)]:
    child.join()
for value in (1, 2):
    start("trial", value, multiprocessing.Barrier(1)).join()
writer = SummaryWriter("logs")
for value in (1, 2):
    for name, logged in (("size", value), ("epoch", 0), ("return", value)):
        writer.add_scalar(name, logged, 100)
`
    const flags = ['--take', 'wandb,tensorboard', '--nproc', '2']
    const done = await place.run(['run', ...flags, '--', join(BIN, 'python'), script(place, trainer)])
    await expectWarnings(place, ok(done).stderr, [CHILDREN, REPEATS])
    expectLosses(place, [0, 1, 3, 4, 6, 7, 9, 10, 12, 13])
    expectChildValues(place, [1, 1, 2, 2])
  })

  it('merges the batches of a Node job, and warns once of each problem', async () => {
    const place = new NpmPlace()
    onTestFinished(() => place.dispose())
    const trainer = `
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { init } from 'rankzero'

const run = init()
const start = async (...args) => {
  const child = fork(process.argv[1], args)
  await once(child, 'message')
  return child
}
const finish = (child) => child.send('go') && once(child, 'exit')
if (process.send) {
  process.send('ready')
  await once(process, 'message')
  run.log({ [process.argv[2]]: Number(process.argv[3]) })
  if (process.argv[2] === 'reward') run.log({ fixed: Number(process.argv[3]) }, 50)
  process.disconnect()
} else {
  for (let epoch = 0; epoch < 2; epoch++) {
    for (let batch = 0; batch < 2; batch++) run.log({ loss: 2 * epoch + batch + run.rank })
    for (let batch = 0; run.rank === 0 && batch < 3; batch++) run.log({ accuracy: 1 })
  }
  for (let call = 0; call < 5 + run.rank; call++) run.log({ extra: call })
  if (run.rank === 0) {
    for (const child of [await start('reward', '1'), await start('reward', '2')]) await finish(child)
    for (const value of ['1', '2']) await finish(await start('trial', value))
  }
}
await run.end()
`
    const done = await place.node(trainer, 'train.js', ['run', '--nproc', '2', '--'])
    await expectWarnings(place, ok(done).stderr, [UNEQUAL, CHILDREN])
    expectLosses(place, [0, 1, 3, 4])
    expectChildValues(place, [1, 2])
  })
})
