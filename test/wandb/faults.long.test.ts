/** Live delivery to a server that fails, by an aggregator that dies. */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { positionPath } from '../../lib/backend/wandb/live/position.ts'
import { Kind } from '../../lib/record/index.ts'
import { random, SEED, sleep } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { Job, startServer } from './job.ts'
import type { Fault, Request } from './server.js'

const hasLines = ({ operation, body }: Request): boolean =>
  operation === 'file_stream' && Object.keys(body['files'] ?? {}).some((name) => !name.includes('summary'))

async function train(job: Job, from: number, to: number): Promise<void> {
  for (let step = from; step < to; step++) {
    job.log(0, step, { loss: step })
    await job.tick()
  }
}

const upTo = (count: number): number[] => [...Array(count).keys()]
const stepsOf = (job: Job): unknown[] => job.server.run.history.map(({ _step }) => _step)

const FAULTS: Fault[] = [
  { status: 0 },
  { status: 0, isStored: true },
  { status: 502, isStored: true },
  { status: 503 },
  { status: 429, retryAfter: 2 },
]

it.each(upTo(sized({ long: 4, full: 40 })))(
  'loses and repeats nothing through seeded faults: %i',
  async (round) => {
    const [next, note] = [random(SEED + round), `RANKZERO_TEST_SEED=${SEED}`]
    const server = await startServer()
    const job = new Job(server)
    const steps = 120
    server.fault = (request) => {
      if (hasLines(request) && request.bytes > 2000) return { status: 413 }
      return next() < 0.2 ? FAULTS[Math.floor(next() * FAULTS.length)] : null
    }
    for (let step = 0; step < steps; step++) {
      if (step === steps / 2) await job.end('preempted')
      if (step % (steps / 2) === 0) job.start(2)
      for (const rank of [0, 1]) {
        job.log(rank, step, { loss: step + rank })
        if (step % 10 === 0) job.histogram(rank, step, 'weights')
      }
      if (step % 10 === 5) job.asset(0, 'sample.png', `image ${step}`, step)
      if (step % 7 === 0) job.say(0, Kind.text, { line: `line ${step}` })
      if (next() < 0.6) continue
      const isKilled = next() < 0.2
      await job.tick(2000, !isKilled)
      if (isKilled) {
        await sleep(next() * 10)
        await job.kill()
        if (next() < 0.3) job.losePosition()
        job.serve()
      }
      const stored = server.runs[0]?.history.length ?? 0
      expect(job.audit().delivered, note).toBeLessThanOrEqual(2 * stored)
    }
    await job.end()
    server.fault = () => null
    await job.sync()

    const { history, violations, files, announced, console, states } = server.run
    expect(violations, note).toEqual([])
    const shown = history.map(({ _step, loss, weights, sample }) => [_step, loss, !!weights, !!sample])
    expect(shown, note).toEqual(upTo(steps).map((at) => [at, at + 0.5, at % 10 === 0, at % 10 === 5]))
    for (const { _step: step, sample } of history.filter((line) => 'sample' in line)) {
      expect([files.get(sample.path)?.toString(), announced.has(sample.path)], note).toEqual([
        `image ${step}`,
        true,
      ])
    }
    const lines = upTo(steps).filter((step) => step % 7 === 0)
    expect(
      console.map((line) => Number(line.split(' ').at(-1))),
      note,
    ).toEqual(lines)
    expect(states.at(-1), note).toBe('finished')
    expect(job.audit(), note).toMatchObject({
      delivered: 2 * steps,
      thinned: 0,
      complete: true,
      problems: [],
    })
  },
)

it('counts as delivered only what the server has confirmed', async () => {
  const job = new Job(await startServer()).start(1)
  await train(job, 0, 10)
  await job.ticks(8)
  // The newest step may still get values.
  expect([job.backend.pending, job.audit().delivered, stepsOf(job)]).toEqual([1, 9, upTo(9)])
  job.server.fault = () => ({ status: 503 })
  job.asset(0, 'model.pt', 'weights')
  await train(job, 10, 20)
  await job.ticks(4)
  expect(job.backend).toMatchObject({ state: 'retrying', pending: 11, assets: { pending: 1 } })
  expect(job.audit()).toMatchObject({ delivered: 9, pending: 11, assets: { delivered: 0, pending: 1 } })
  job.server.fault = () => null
  await job.ticks(4, 30_000)
  expect(job.audit()).toMatchObject({ delivered: 19, pending: 1, assets: { delivered: 1, pending: 0 } })
})

it('waits as long as Retry-After says', async () => {
  const job = new Job(await startServer()).start(1)
  job.server.fault = (request) => (hasLines(request) ? { status: 429, retryAfter: 100 } : null)
  await train(job, 0, 8)
  await job.ticks(8, 10_000)
  expect(job.server.requests.filter(hasLines)).toHaveLength(1)
  await job.ticks(4, 10_000)
  expect(job.server.requests.filter(hasLines)).toHaveLength(2)
})

it('ends the run although a file is refused, and sync sends it without restarting the run', async () => {
  const job = new Job(await startServer()).start(1)
  job.server.fault = ({ path }) => (path.endsWith('large.bin') ? { status: 413 } : null)
  job.asset(0, 'large.bin', 'large')
  job.asset(0, 'small.txt', 'small')
  await train(job, 0, 3)
  await job.end()
  const { run } = job.server
  expect([run.states, run.files.has('small.txt')]).toEqual([['running', 'finished'], true])
  const fault = expect.stringContaining('upload of large.bin: HTTP 413')
  expect(job.backend).toMatchObject({ state: 'retrying', pending: 0, assets: { pending: 1 }, fault })
  job.server.fault = () => null
  await job.sync()
  expect([run.states, run.announced.has('large.bin')]).toEqual([['running', 'finished'], true])
  expect(job.audit()).toMatchObject({ complete: true })
})

it('sends the last steps and the end although an asset is on another node', async () => {
  const job = new Job(await startServer()).start(1)
  job.say(0, Kind.asset, { name: 'far.bin', type: 'asset', sha256: 'a'.repeat(64), size: 1 })
  await train(job, 0, 3)
  await job.end()
  expect([stepsOf(job), job.server.run.states.at(-1)]).toEqual([upTo(3), 'finished'])
})

it('leaves the end to sync if the server has all lines but has not confirmed it', async () => {
  const job = new Job(await startServer()).start(1)
  job.server.fault = ({ body }) => (body['complete'] === true ? { status: 503 } : null)
  await train(job, 0, 3)
  await job.end()
  expect(job.backend).toMatchObject({ state: 'retrying', pending: 0 })
  job.server.fault = () => null
  await job.sync()
  expect([job.backend.state, job.server.run.states]).toEqual(['ended', ['running', 'finished']])
})

it("leaves W&B's lines alone if the run's folder is lost", async () => {
  const job = new Job(await startServer()).start(1)
  await train(job, 0, 3)
  await job.end('preempted')
  rmSync(job.dir, { recursive: true })
  job.start(1).asset(0, 'sample.png', 'image', 3)
  await train(job, 3, 10)
  await job.end()
  expect([stepsOf(job), job.server.run.violations]).toEqual([upTo(3), []])
  expect(job.backend).toMatchObject({
    pending: 7,
    fault: expect.stringContaining('restore the original file'),
  })
})

it('makes no request for a live run that goes on in offline mode', async () => {
  const job = new Job(await startServer())
  vi.stubEnv('WANDB_MODE', 'offline')
  await train(job.start(1), 0, 8)
  await job.end()
  expect(job.server.requests).toEqual([])
  expect(job.backend).toMatchObject({ pending: 8, fault: expect.stringContaining('WANDB_MODE is offline') })
})

describe('the safety net', () => {
  /** Answers the requests that `isMeant` in turn, and then as the last time. */
  async function refused(answers: (Fault | null)[], isMeant = hasLines, hasCommand = true): Promise<Job> {
    const job = new Job(await startServer()).start(1)
    const command =
      '#!/bin/sh\n[ "$2" = --include-online ] && for f in "$3"/*.wandb; do : > "$f.synced"; done\n'
    if (hasCommand) writeFileSync(join(job.root, 'wandb'), command, { mode: 0o755 })
    job.server.fault = (request) =>
      isMeant(request) ? (answers.length > 1 ? answers.shift() : answers[0]) : null
    await train(job, 0, 10)
    await job.ticks(6, 30_000)
    return job
  }
  const isUpsert = ({ operation }: Request): boolean => operation === 'UpsertBucket'

  it.each([
    ['lines with 400', { status: 400 }, hasLines],
    ['lines with 404', { status: 404 }, hasLines],
    [
      'the run with a validation error',
      { status: 200, body: { errors: [{ message: 'unknown' }] } },
      isUpsert,
    ],
  ])('switches to end if the server refuses %s', async (_, fault, isMeant) => {
    const job = await refused([fault], isMeant)
    expect(job.notices).toContain('W&B refused live delivery')
    await job.kill()
    const { length } = job.server.requests
    await train(job.serve(), 10, 15)
    expect([job.server.requests.length, job.backend.pending]).toEqual([length, 15])
    await job.end()
    expect(job.fileHistory().map(({ loss }) => loss)).toEqual(upTo(15))
    expect(job.backend).toMatchObject({ state: 'ended', pending: 0 })
  })

  it('stays live through the 404s of a load balancer', async () => {
    const job = await refused([{ status: 404 }, { status: 404 }, { status: 404 }, null])
    expect([job.notices, stepsOf(job)]).toEqual(['', upTo(9)])
  })

  const denied = { status: 200, body: { data: { upsertBucket: null }, errors: [{ path: ['upsertBucket'] }] } }
  it.each<[string, ...Parameters<typeof refused>]>([
    ...[401, 403, 413, 429, 500].map((status): [string, Fault[]] => [`${status}`, [{ status }]]),
    ['a lost response, then 400', [{ status: 0, isStored: true }, { status: 400 }]],
    ['503, then 400', [{ status: 503 }, { status: 400 }]],
    ['a confirmed line, then 400', [null, { status: 400 }]],
    ['a missing permission', [denied], isUpsert],
    ['400 without the wandb command', [{ status: 400 }], hasLines, false],
  ])('stays live after %s', async (_, ...args) => {
    const job = await refused(...args)
    await job.end()
    expect(job.backend).toMatchObject({
      state: 'retrying',
      warning: expect.stringContaining('rankzero sync'),
    })
    expect([job.backend.pending > 0, existsSync(positionPath(job.dir))]).toEqual([true, true])
    job.server.fault = () => null
    await job.sync()
    expect([stepsOf(job), job.backend.pending]).toEqual([upTo(10), 0])
  })
})
