/** What W&B shows of a job that is delivered live. The reference is the sorted file of `end`. */
import { createHash } from 'node:crypto'
import { describe, expect, it, vi } from 'vitest'
import { STEP_AXIS } from '../../lib/backend/wandb/core-step.ts'
import { FRONTIER_HOLD_MS } from '../../lib/delivery/limits.ts'
import { Kind } from '../../lib/record/index.ts'
import { chartOf, curvesOf } from './curves.ts'
import { Job, startServer, withoutTimes, type Lines } from './job.ts'
import type { Fault, Request } from './server.js'

type Script = (job: Job) => Promise<void>

async function train(job: Job, from: number, to: number, ranks = [0, 1]): Promise<void> {
  for (let step = from; step < to; step++) {
    for (const rank of ranks) job.log(rank, step, { loss: step + rank })
    await job.tick()
  }
}

const ORDINARY: Record<string, Script> = {
  'histograms and images of all ranks': async (job) => {
    for (let step = 0; step < 12; step += 4) {
      for (const rank of [0, 1]) {
        await train(job, step, step + 1, [rank])
        job.histogram(rank, step, 'weights')
        job.asset(rank, 'sample.png', `image ${step} ${rank}`, step)
      }
      await train(job, step + 1, step + 4)
    }
  },
  'a validation of minutes on one rank, while the other waits': async (job) => {
    for (const step of [0, 4, 8]) {
      await train(job, step, step + 4)
      job.log(1, step + 4, { loss: step + 5 })
      await job.ticks(6, 50_000)
      job.log(0, step + 3, { val: step })
    }
    job.log(0, 12, { loss: 12 })
  },
  'a validation of minutes on one rank, while the other goes on': async (job) => {
    await train(job, 0, 6)
    await train(job, 6, 12, [1])
    await job.ticks(6, 50_000)
    job.log(0, 5, { val: 1 })
    job.asset(0, 'sample.png', 'image', 5)
    await train(job, 6, 12, [0])
    await train(job, 12, 16)
  },
  'a rank that only validates': async (job) => {
    job.log(1, 0, { val: 0 })
    await train(job, 0, 10, [0])
    await job.ticks(6, 50_000)
    job.log(1, 5, { val: 1 })
  },
  'metrics with the names that W&B uses': async (job) => {
    job.log(0, 0, { _step: 70, _runtime: 80, _timestamp: 90, [STEP_AXIS]: 60 })
    await train(job, 0, 12)
  },
  'a custom axis that is logged less often than its metric': async (job) => {
    job.say(0, Kind.define, { metric: 'loss', stepMetric: 'epoch' })
    for (const epoch of [0, 1, 2]) {
      job.log(0, 4 * epoch, { epoch })
      await train(job, 4 * epoch, 4 * epoch + 4)
    }
  },
}

it.each(Object.keys(ORDINARY))('has the same charts in both modes: %s', async (name) => {
  const server = await startServer()
  const live = new Job(server).start(2)
  await ORDINARY[name]!(live)
  await live.ticks(12, 5000)
  const whileRunning = server.run.history.length
  expect(server.run.states).toEqual(['running'])
  await live.end()

  const atEnd = new Job(server, 'end')
  vi.stubEnv('WANDB_MODE', 'offline')
  await ORDINARY[name]!(atEnd.start(2))
  await atEnd.end()
  expect(withoutTimes(server.run.history)).toEqual(withoutTimes(atEnd.fileHistory()))
  expect(whileRunning).toBeGreaterThanOrEqual(5)
  expect(server.run.axes['loss']).toBe(name.includes('custom axis') ? 'epoch' : undefined)
  const { calls, assets, ...backend } = live.backend
  expect(backend).toEqual({ name: 'wandb', state: 'ended', pending: 0, link: expect.any(String) })
  expect([calls?.failed, assets?.pending]).toEqual([0, 0])
})

describe('a step is sent', () => {
  it('without waiting for a rank that only joins the validations', async () => {
    const job = new Job(await startServer()).start(2)
    for (const rank of [0, 1]) job.log(rank, 0, { val: 1 })
    await train(job, 0, 20, [0])
    expect(job.server.run.history.length).toBeGreaterThan(10)
  })

  it('after a limited wait for a rank that hangs, with heartbeats meanwhile', async () => {
    const job = new Job(await startServer()).start(2)
    await train(job, 0, 3)
    await train(job, 3, 10, [0])
    await job.ticks(6, 10_000)
    const { run, requests } = job.server
    expect(run.history).toHaveLength(2)
    const before = requests.length
    // A summary that stays the same is not sent again.
    job.facts = { updatedAt: job.desk.now }
    await job.ticks(6, 30_000)
    expect(requests.slice(before).filter(({ bytes }) => bytes === '{}'.length).length).toBeGreaterThan(3)
    await job.ticks(8, FRONTIER_HOLD_MS / 4)
    expect(run.history).toHaveLength(9)
  })
})

const valuesOf = (from: number, to: number, value: (step: number) => number): Record<number, number> =>
  Object.fromEntries(Array.from({ length: to - from }, (_, at) => [from + at, value(from + at)]))

it('keeps each metric one series when values come late, also in the next job', async () => {
  const job = new Job(await startServer()).start(1)
  job.log(0, 0, { val: 0.5 })
  await train(job, 0, 12, [0])
  await job.ticks(6)
  const { run } = job.server
  expect(run.axes).toEqual({})
  job.log(0, 1, { val: 0.6, test: 0.7 })
  // Although the frontier stands still.
  await job.ticks(12)
  expect(chartOf(run, 'test')).toEqual({ 1: 0.7 })
  await job.end()
  await train(job.start(1), 12, 16, [0])
  await job.end()
  expect(run.axes).toEqual({ loss: STEP_AXIS, val: STEP_AXIS, test: STEP_AXIS })
  expect([chartOf(run, 'loss'), chartOf(run, 'val')]).toEqual([valuesOf(0, 16, Number), { 0: 0.5, 1: 0.6 }])
  expect([run.history.length, run.summary]).toMatchObject([17, { val: 0.6, test: 0.7, loss: 15 }])
})

/** The history and the summary that the job leaves, in a mode. */
async function resultOf(mode: 'live' | 'end', script: Script): Promise<[Job, Lines, Lines[number]]> {
  const job = new Job(await startServer(), mode)
  if (mode === 'end') vi.stubEnv('WANDB_MODE', 'offline')
  await script(job)
  await job.end()
  const isLive = mode === 'live'
  return isLive
    ? [job, job.server.run.history, job.server.run.summary]
    : [job, job.fileHistory(), job.fileSummary()]
}

describe.each(['live', 'end'] as const)('with upload %s', (mode) => {
  it('the summary has the best value, and metrics with reserved names', async () => {
    const [, history, summary] = await resultOf(mode, async (job) => {
      job.start(1).say(0, Kind.define, { metric: 'val', best: 'min' })
      for (const [step, val] of [3, 1.25, 2].entries()) job.log(0, step, { val, _step: 70 + step })
      // The second job sorts the file again.
      await job.end()
      job.start(1).log(0, 3, { val: 4 })
    })
    expect(summary).toMatchObject({ val: 4, 'val.min': 1.25, _step: 3, 'logged/_step': 72 })
    expect(curvesOf(history)['logged/_step']).toEqual({ 0: 70, 1: 71, 2: 72 })
  })

  it("the automatic metrics add no lines to a wandb script's history", async () => {
    const [job, history] = await resultOf(mode, async (one) => {
      one.start(1).say(0, Kind.open, { source: 'env', dropIn: { name: 'wandb' } })
      for (let step = 0; step < 22; step++) {
        one.log(0, step, { 'torch/lr': step })
        if (step % 2 === 0) one.log(0, step, { loss: step })
        await one.tick()
      }
    })
    const logged = Array.from({ length: 11 }, (_, at) => [2 * at, 2 * at, 2 * at])
    expect(history.map((line) => [line['_step'], line['loss'], line['torch/lr']])).toEqual(logged)
    expect(job.audit()).toMatchObject({ delivered: 22, thinned: 11, pending: 0, problems: [] })
  })

  it('retrained steps are sent, and the summary has no abandoned value', async () => {
    const [job, history, summary] = await resultOf(mode, async (one) => {
      await train(one.start(2), 0, 10)
      one.log(0, 8, { spike: 1 })
      one.asset(0, 'sample.png', 'abandoned', 5)
      await one.end('preempted')
      one.start(2)
      for (const rank of [0, 1]) {
        one.say(rank, Kind.resume, { step: 4 })
        for (const step of [4, 5, 6]) one.log(rank, step, { loss: 100 + step })
      }
      one.asset(0, 'sample.png', 'new', 5)
    })
    expect(summary['loss']).toBe(106)
    expect(Object.keys(summary).filter((name) => /^(spike|loss\/)/.test(name))).toEqual([])
    const curves = curvesOf(history)
    const isRetrained = (step: number): boolean => step >= 4 && step <= 6
    expect(curves['loss']).toEqual(valuesOf(0, 10, (step) => step + (isRetrained(step) ? 100 : 0.5)))
    expect(Object.keys(curves['loss/min']!).map(Number).filter(isRetrained)).toEqual([])
    expect(JSON.stringify(curves['sample'])).toContain(
      createHash('sha256').update('new').digest('hex').slice(0, 20),
    )
    expect(job.audit()).toMatchObject({ delivered: 27, thinned: 0, pending: 0, problems: [] })
    if (mode === 'end') return
    expect(job.server.run.states).toEqual(['running', 'preempting', 'preempted', 'running', 'finished'])
  })
})

it("keeps the script's steps when the automatic metrics count faster", async () => {
  const job = new Job(await startServer()).start(1)
  for (let epoch = 0; epoch < 12; epoch++) {
    for (let batch = 0; batch < 20; batch++)
      job.log(0, 20 * epoch + batch, { 'torch/lr': 20 * epoch + batch })
    await job.tick()
    job.log(0, epoch, { loss: epoch })
  }
  await job.end()
  const { history, axes } = job.server.run
  expect(history.map(({ _step, loss }) => [_step, loss])).toEqual([...Array(12).keys()].map((at) => [at, at]))
  expect(axes).toEqual({ 'torch/lr': 'torch/lr/step' })
  const sent = history.filter((line) => 'torch/lr' in line)
  expect(sent.length).toBeGreaterThan(6)
  for (const line of sent) expect(line['torch/lr']).toBe(line['torch/lr/step'])
  const omission = { cause: 'downsampled', count: 240 - sent.length, names: ['torch/lr'] }
  const warning = expect.stringContaining('RANKZERO_WANDB_UPLOAD=end')
  expect(job.backend).toMatchObject({ pending: 0, omissions: [omission], warning })
})

describe("a script's resume_from", () => {
  const isRewind = ({ operation }: Request): boolean => operation === 'RewindRun'

  /** Trains to step 9, rewinds to step 4, and trains to step 7. The rewinds get `faults` in turn. */
  async function rewound(faults: (Fault | null)[], resumeFrom: number | null = 4): Promise<Job> {
    const job = new Job(await startServer())
    job.server.fault = (request) =>
      isRewind(request) ? (faults.length > 1 ? faults.shift() : faults[0]) : null
    await train(job.start(1), 0, 10, [0])
    await job.end()
    job.desk.now += 1000
    job.start(1).say(0, Kind.open, { source: 'env', dropIn: { name: 'wandb', resumeFrom } })
    job.say(0, Kind.resume, { step: 4 })
    for (const step of [5, 6, 7]) job.log(0, step, { loss: 100 + step })
    await job.ticks(16)
    await job.kill()
    await job.serve().end()
    return job
  }
  const SURVIVING = valuesOf(0, 8, (step) => (step > 4 ? 100 + step : step))
  const LOST = { status: 0, isStored: true }

  it.each<[string, (Fault | null)[]]>([
    ['at once', [null]],
    ['after an outage', [{ status: 503 }, { status: 429 }, null]],
    ['with a lost response', [LOST, null]],
    ['with no response at all', [LOST]],
  ])('rewinds the run in W&B: %s', async (_, faults) => {
    const job = await rewound([...faults])
    const { run } = job.server
    expect([chartOf(run, 'loss'), run.history.length, run.axes]).toEqual([SURVIVING, 8, {}])
    expect(run).toMatchObject({ violations: [], summary: { loss: 107, _step: 7 }, exitcode: 0 })
    expect(job.audit()).toMatchObject({ pending: 0, thinned: 0, problems: [] })
    if (faults[0] !== null) return
    expect(job.server.requests.filter(isRewind)).toHaveLength(1)
    await job.losePosition().sync('failed')
    expect([chartOf(run, 'loss'), run.history.length, run.violations]).toEqual([SURVIVING, 8, []])
  })

  it.each<[string, Fault]>([
    ['an unknown mutation', { status: 200, body: { errors: [{ message: 'no such field' }] } }],
    ['403', { status: 403 }],
    ['500', { status: 500 }],
  ])('sends the retrained steps if the server refuses with %s', async (_, fault) => {
    const { server } = await rewound([fault])
    expect(server.requests.some(isRewind)).toBe(true)
    expect(chartOf(server.run, 'loss')).toEqual({ ...SURVIVING, 8: 8, 9: 9 })
    expect(server.run).toMatchObject({ violations: [], summary: { loss: 107 }, axes: { loss: STEP_AXIS } })
  })

  it('is the only rewind that deletes lines', async () => {
    const { server } = await rewound([null], null)
    expect([server.requests.filter(isRewind), server.run.history.length]).toEqual([[], 13])
  })
})

it('offers the command `wandb sync` only when the run has ended', async () => {
  const job = new Job(await startServer(), 'end')
  vi.stubEnv('WANDB_MODE', 'offline')
  await train(job.start(2), 0, 4)
  expect(job.backend.link).toBeUndefined()
  await job.end()
  expect(job.backend.link).toBe(`wandb sync ${job.dir}`)
})

it('announces a preemption before the job has ended', async () => {
  const job = new Job(await startServer()).start(1)
  await train(job, 0, 6, [0])
  job.facts = { stopped: { signal: 'SIGTERM', host: 'n0', at: Date.now(), by: 'preemption' } }
  await job.ticks(4)
  expect(job.server.run.states).toEqual(['running', 'preempting'])
  await job.end('preempted')
  expect(job.server.run).toMatchObject({ exitcode: 255, states: ['running', 'preempting', 'preempted'] })
})
