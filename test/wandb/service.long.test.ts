/** Live delivery with the limits and features of the real service, and the last files of a run. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { WandbServer } from '../../lib/backend/wandb/live/server.ts'
import { HttpClient, type Connect } from '../../lib/http/index.ts'
import { Kind } from '../../lib/record/index.ts'
import { sleep } from '../scenario/harness.ts'
import { Job, startServer } from './job.ts'
import type { Request } from './server.js'

const WAIT = { timeout: 60_000, interval: 10 }
/** Counts as still moving for a minute after it was written. */
const LAST_BYTES = 4 * 2 ** 20

async function train(job: Job, from: number, to: number): Promise<Job> {
  for (let step = from; step < to; step++) {
    job.log(0, step, { loss: step })
    await job.tick()
  }
  return job
}

const started = async (): Promise<Job> => new Job(await startServer()).start(1)
const upTo = (count: number): number[] => [...Array(count).keys()]
const lossOf = (job: Job): unknown[] => job.server.run.history.map(({ loss }) => loss)
const streamsOf = (job: Job): Request[] =>
  job.server.requests.filter(({ operation }) => operation === 'file_stream')
const hasSummary = ({ body }: Request): boolean => body['files']?.['wandb-summary.json'] !== undefined

describe('a last file that outlasts the exit timeout', () => {
  const uploadsOf = (job: Job, name: string): number =>
    job.server.requests.filter(({ path }) => path.endsWith(name)).length

  /** Returns when the run has ended, and the first upload of `last.pt` still waits for `release`. */
  async function timedOut(): Promise<{ job: Job; release: () => void; ending: Promise<void> }> {
    const job = await train(await started(), 0, 3)
    let release = (): void => {}
    const held = new Promise<void>((resolve) => (release = resolve))
    job.server.delay = ({ path }) =>
      path.endsWith('last.pt') && uploadsOf(job, 'last.pt') === 1 ? held : undefined
    job.asset(0, 'last.pt', 'w'.repeat(LAST_BYTES))
    job.asset(0, 'notes.txt', 'notes')
    const ending = job.end()
    await expect.poll(() => uploadsOf(job, 'last.pt'), WAIT).toBe(1)
    // What sync takes for progress.
    await expect.poll(() => job.backend.assets?.bytes, WAIT).toBeGreaterThan(0)
    const { length } = streamsOf(job)
    await job.tick(20_000, false)
    await expect.poll(() => streamsOf(job).length, WAIT).toBe(length + 1)
    expect(job.server.run.states).toEqual(['running'])
    await job.tick(600_000, false)
    await expect.poll(() => job.backend.warning, WAIT).toContain('uploading in the background')
    return { job, release, ending }
  }

  it('arrives in the background, and sync does not send it again', async () => {
    const { job, release, ending } = await timedOut()
    release()
    await Promise.all([ending, job.outboxes.background()])
    const { files, announced, states } = job.server.run
    expect([files.get('last.pt')?.length, announced.has('notes.txt')]).toEqual([LAST_BYTES, true])
    expect(states).toEqual(['running', 'finished'])
    await job.sync()
    expect([uploadsOf(job, 'last.pt'), uploadsOf(job, 'notes.txt')]).toEqual([1, 1])
    expect([states.at(-1), job.audit().complete]).toEqual(['finished', true])
  })

  it('cannot replace the newer file of a resumed run, or end that run', async () => {
    const { job, release, ending } = await timedOut()
    const background = job.outboxes.background()
    job.start(1).asset(0, 'last.pt', 'newer weights')
    job.log(0, 3, { loss: 3 })
    for (let i = 0; i < 8; i++) await job.tick(3000, false).then(() => sleep(20))
    await Promise.all([background, ending])
    release()
    await sleep(50)
    expect(job.server.run.states.at(-1)).toBe('running')
    await job.serve().end()
    expect(job.server.run.files.get('last.pt')?.toString()).toBe('newer weights')
  })
})

it('makes one request for lines, summary and uploaded files', async () => {
  const job = await started()
  job.asset(0, 'model.pt', 'weights')
  await train(job, 0, 30)
  const fields = streamsOf(job).map(({ body }) => [...Object.keys(body), ...Object.keys(body['files'] ?? {})])
  expect(fields).toContainEqual(['files', 'uploaded', 'wandb-history.jsonl', 'wandb-summary.json'])
  // A round takes three ticks.
  expect(fields.length).toBeLessThanOrEqual(10)
})

it('makes no request while the RateLimit headers say that none is left', async () => {
  const job = await started()
  const headers = { 'ratelimit-remaining': '0', 'ratelimit-reset': '15' }
  const times: number[] = []
  job.server.fault = ({ operation }) => {
    if (operation !== 'file_stream') return null
    times.push(performance.now())
    return { status: 200, isStored: true, body: {}, headers }
  }
  await train(job, 0, 15)
  await job.end()
  expect([lossOf(job), job.backend.state]).toEqual([upTo(15), 'ended'])
  expect(Math.min(...times.slice(1).map((at, i) => at - times[i]!))).toBeGreaterThanOrEqual(15_000)
})

it('ends the run although the exit timeout comes during a 429', async () => {
  const job = await train(await started(), 0, 6)
  job.server.fault = ({ body }) => {
    if (body['complete'] !== true) return null
    job.server.fault = () => null
    return { status: 429 }
  }
  job.server.delay = ({ body }) => {
    if (body['complete'] !== true) return undefined
    job.server.delay = () => undefined
    return job.tick(600_000, false)
  }
  await job.end()
  expect(job.server.run.states).toEqual(['running', 'finished'])
})

it('gives a slow server more time after each timeout', async () => {
  const patience: unknown[] = []
  const call = vi.spyOn(HttpClient.prototype, 'call').mockImplementation(async ({ patienceMs = 0 }) => {
    patience.push(patienceMs)
    clock.mockReturnValue(performance.now() + patienceMs + 15_000)
    return { code: 'UND_ERR_HEADERS_TIMEOUT', message: 'timeout' }
  })
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  vi.stubEnv('WANDB_MODE', 'online')
  onTestFinished(() => {
    call.mockRestore()
    clock.mockRestore()
    vi.unstubAllEnvs()
  })
  const connect: Connect = (options) => new HttpClient(options)
  const server = new WandbServer({ key: { value: 'key' }, server: 'http://127.0.0.1:1', connect })
  const path = { entity: 'team', project: 'digits', run: 'run' }
  for (let i = 0; i < 4; i++) await expect(server.stream(path, {})).rejects.toThrow('timeout')
  expect([patience, server.isSilent]).toEqual([[20_000, 60_000, 165_000, 165_000], true])
})

it('sends the last summary although the config is refused', async () => {
  const job = await train(await started(), 0, 6)
  job.server.fault = ({ operation }) => (operation === 'UpsertBucket' ? { status: 400 } : null)
  job.facts = { notes: 'changed' }
  await train(job, 6, 12)
  await job.end()
  expect(job.server.run).toMatchObject({ summary: { loss: 11 }, states: ['running', 'finished'] })
  expect(job.backend.fault).toContain('UpsertBucket: HTTP 400')
})

it.each([400, 413])('sends all lines although the summary is refused with %i', async (status) => {
  const job = await started()
  job.server.fault = (request) => (hasSummary(request) ? { status } : null)
  await train(job, 0, 12)
  await job.end()
  expect([lossOf(job), job.backend.state]).toEqual([upTo(12), 'retrying'])
  job.server.fault = () => null
  await job.sync()
  expect([job.server.run.summary['loss'], job.backend.state]).toEqual([11, 'ended'])
})

it("cuts a group and a job type to the server's limits", async () => {
  const job = await started()
  job.facts = { group: 'g'.repeat(129), others: [{ key: 'job_type', value: 'j'.repeat(65) }] as never }
  await train(job, 0, 6)
  expect(job.server.run.facts).toMatchObject({ groupName: 'g'.repeat(128), jobType: 'j'.repeat(64) })
  expect(job.notices).toMatch(/the group is cut .* the job type is cut/)
})

describe('a run that was deleted in W&B', () => {
  it.each([
    ['while it trains', false],
    ['whose position is lost', true],
  ])('%s is reported, and sent again only on request', async (_, isLost) => {
    const job = await started()
    job.asset(0, 'model.pt', 'weights')
    const { server } = await train(job, 0, 8)
    const { name } = server.run
    server.deleteRun()
    // The real server forgets the ID if the whole project is deleted.
    job.facts = { notes: 'changed' }
    const { length } = server.requests
    await train(job, 8, 20)
    await job.end()
    expect(job.notices).toContain(`run digits/${name} was deleted in W&B`)
    expect(server.requests.slice(length).map(({ operation }) => operation)).not.toContain('UpsertBucket')
    if (isLost) job.losePosition()
    await job.sync()
    expect([server.runs, job.backend.fault]).toEqual([[], expect.stringContaining('RANKZERO_WANDB_RECREATE')])

    job.recreates = true
    await job.sync()
    job.recreates = false
    await train(job.start(1), 20, 22)
    await job.end()
    expect([lossOf(job), server.run.violations, server.run.files.has('model.pt')]).toEqual([
      upTo(22),
      [],
      true,
    ])
    expect(job.backend).toMatchObject({ state: 'ended', pending: 0 })
    expect(job.backend.link).toContain(server.run.name)
  })
})

it('takes the Stop button for a request, but not in the next launch', async () => {
  const job = await train(await started(), 0, 6)
  expect(job.outboxes.takeStopRequests()).toEqual([])
  job.server.run.stopped = true
  await train(job, 6, 12)
  expect([job.outboxes.takeStopRequests(), job.outboxes.takeStopRequests()]).toEqual([['wandb'], []])
  await job.end()
  await train(job.start(1), 12, 24)
  expect(job.outboxes.takeStopRequests()).toEqual([])
  expect(job.notices).toContain('from an earlier request')
})

describe('alerts', () => {
  const raise = (job: Job, title: string, level: string): void =>
    job.say(0, Kind.facts, { alert: { title, text: 'a "text"', level, step: null } })

  it('arrive once each, also after an outage and a restart', async () => {
    const job = await started()
    const long = 't'.repeat(80)
    raise(job, 'Loss spike', 'warning')
    await train(job, 0, 6)
    expect(job.server.run.alerts).toMatchObject([{ title: 'Loss spike', text: 'a "text"', severity: 'WARN' }])
    job.server.fault = ({ operation }) => (operation.includes('Alert') ? { status: 503 } : null)
    raise(job, long, 'error')
    await train(job, 6, 8)
    await job.end()
    expect([job.backend.state, lossOf(job)]).toEqual(['retrying', upTo(8)])
    job.server.fault = () => null
    await job.sync()
    expect(job.server.run.alerts.slice(1)).toMatchObject([
      { title: long.slice(0, 63), text: `${long}: a "text"`, severity: 'ERROR' },
    ])
  })

  it('are reported if the server refuses them, and do not keep the run pending', async () => {
    const job = await started()
    job.server.fault = ({ operation }) => (operation.includes('Alert') ? { status: 200 } : null)
    raise(job, 'Loss spike', 'info')
    await train(job, 0, 3)
    await job.end()
    expect(job.backend).toMatchObject({ state: 'ended', warning: expect.stringContaining('refused 1 alert') })
  })
})

it('sends extra headers but never repeats them, and sends no API key with a file', async () => {
  const job = await started()
  vi.stubEnv('WANDB__EXTRA_HTTP_HEADERS', '{"X-Gate": "Bearer open-sesame"}')
  vi.stubEnv('WANDB_USERNAME', 'author')
  await train(job, 0, 6)
  const seen = job.server.requests.map(({ operation, headers }) =>
    [
      operation === 'upload',
      'authorization' in headers,
      headers['x-gate'],
      headers['x-wandb-username'],
    ].join(),
  )
  expect(new Set(seen)).toEqual(
    new Set(['false,true,Bearer open-sesame,author', 'true,false,Bearer open-sesame,author']),
  )
  job.server.fault = () => ({ status: 403, body: { error: 'open-sesame has expired' } })
  await job.end()
  expect(job.backend.fault).toContain('(a header value) has expired')
  expect(JSON.stringify(job.status()) + job.notices).not.toContain('sesame')
})
