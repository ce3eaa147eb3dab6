/** `--on-nan abort` on real PyTorch jobs with two ranks. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { RunEvent } from '../../lib/record/run-event.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import { NanJob } from './nan-abort-kit.ts'
import { probed, type Probed } from './probe-kit.ts'

const TRAINER = join(import.meta.dirname, 'nan_trainer.py')
const QUIET = { GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1', RANKZERO_PROVENANCE: 'no' }
const ABORT = ['run', '--on-nan', 'abort']

type Found = [ranks: number[], step: number, aborted: boolean]

describe('the records of a job', () => {
  const JOBS: [what: string, job: string, findings: Found[]][] = [
    ['100 fp16 overflows under GradScaler', 'ddp-fp16', []],
    ['the same with a fused optimizer, which steps anyway', 'ddp-fp16-fused', []],
    ['more than 100 skipped batches', 'ddp-skip', []],
    ['weights restored after 5 steps', 'ddp-nan-restore5', [[[1], 20, false]]],
    ['weights restored after 100 steps', 'ddp-nan-restore100', [[[1], 20, false]]],
    ['weights restored after 101 steps', 'ddp-nan-restore101', [[[1], 20, true]]],
    ['diverged DDP', 'ddp-nan', [[[1], 20, true]]],
    ['diverged DDP with a new optimizer in each epoch', 'ddp-nan-epochs', [[[1], 20, true]]],
    ['a parameter with both infinities', 'edges', []],
    ['a diverged model that is freed', 'ddp-nan-freed', [[[1], 20, false]]],
    ['a diverged model that is kept while another trains', 'ddp-nan-replaced', [[[1], 20, false]]],
    ['diverged FSDP2', 'fsdp2-nan', [[[1], 20, true]]],
    ['diverged FSDP1', 'fsdp1-nan', [[[1], 20, true]]],
    [
      'a second NaN after a restore',
      'ddp-nan-restore5-again',
      [
        [[1], 20, false],
        [[0], 40, true],
      ],
    ],
  ]
  let all: Probed
  beforeAll(() => {
    all = probed([TRAINER, '150', ...JOBS.map(([, job]) => job)], QUIET, VENV_PYTHON)
  }, 600_000)

  it.each(JOBS)('with %s', (_, name, expected) => {
    const ranks = all.probes
      .filter(({ identity }) => identity['role'] === name)
      .map(({ records, counters }) => ({
        records: records.filter(({ type }) => type !== 'exit'),
        counters: Object.fromEntries(Object.entries(counters).filter(([, value]) => !Number.isNaN(value))),
      }))
    expect(ranks.map(({ counters }) => counters['watched'])).toEqual([1, 1])
    const { findings, killed, reasonsOff } = new NanJob(ranks).run(15)
    const found = findings.filter(({ kind }) => kind !== 'straggler')
    expect(found.map(({ ranks, step, aborted }) => [ranks, step, aborted === true])).toEqual(expected)
    expect(killed.size).toBe(expected.some(([, , aborted]) => aborted) ? 2 : 0)
    expect(reasonsOff).toEqual([])
  })
})

describe('a whole job', () => {
  function newPlace(): WheelPlace {
    const place = new WheelPlace(QUIET)
    onTestFinished(() => place.dispose())
    return place
  }

  async function receiver(events: RunEvent[]): Promise<string> {
    const server = createServer((request, response) => {
      void text(request).then((body) => {
        events.push(JSON.parse(body) as RunEvent)
        response.end()
      })
    })
    await new Promise<void>((done) => server.listen(0, '127.0.0.1', done))
    onTestFinished(() => void server.close())
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  it.each(['ddp-nan-metric', 'fsdp2-nan'])('fails, and tells its origin: %s', async (job) => {
    const place = newPlace()
    const events: RunEvent[] = []
    const command = [...ABORT, '--backend', 'webhook', '--', VENV_PYTHON, TRAINER, '1000000', job]
    const { code, stderr } = await place.run(command, { RANKZERO_WEBHOOK_URL: await receiver(events) })
    const step = job.includes('metric') ? 'step 20' : 'optimizer step 20'
    const aborting = RegExp(`NaN/Inf: .* on rank 1 at ${step}, .* Aborting the job \\(--on-nan abort\\)`, 'g')
    expect(code, stderr).not.toBe(0)
    expect(stderr.match(aborting), stderr).toHaveLength(1)
    expect(stderr).toContain('the job was aborted because its weights stayed NaN')
    const { status, failed, findings = [], books } = place.status()
    expect([status, failed, books.lost]).toEqual(['failed', [], 0])
    expect(findings.filter(({ kind }) => kind !== 'straggler')).toMatchObject([{ ranks: [1], aborted: true }])
    expect(events.filter((event) => event.text?.match(aborting))).toHaveLength(1)
    expect(events.at(-1)).toMatchObject({ event: 'ended', status: 'failed' })
  })

  it('with a NaN metric finishes', async () => {
    const place = newPlace()
    const { code, stderr } = await place.run([...ABORT, '--', VENV_PYTHON, TRAINER, '3000', 'ddp-metric'])
    expect(code, stderr).toBe(0)
    const { status, findings = [], checksOff, health } = place.status()
    expect([status, checksOff, health.firstNaN[0]?.metric]).toEqual(['finished', undefined, 'recall'])
    expect(findings.filter(({ kind }) => kind !== 'straggler')).toEqual([])
  })

  it('is aborted without rankzero run', async () => {
    const place = newPlace()
    const script = `import rankzero, time, torch
run, weight = rankzero.init(), torch.ones(1, requires_grad=True)
optimizer = torch.optim.SGD([weight], lr=0.1)
while True:
    (weight * float("nan")).sum().backward()
    optimizer.step()
    time.sleep(0.005)`
    const env = { ...place.client, RANKZERO_ON_NAN: 'abort' }
    const { stderr } = await place.run([VENV_PYTHON, '-c', script], env)
    expect(stderr).toMatch(/NaN\/Inf: .* at optimizer step 0/)
    await until('the end of the run', 120_000, () => place.picture()?.state === 'ended')
    expect(place.status()).toMatchObject({ status: 'failed', failed: [], findings: [{ aborted: true }] })
  })

  it.each([
    ['PyTorch', [], 'no step of a PyTorch optimizer has been seen'],
    ['diagnosis', ['--no-diagnosis'], '--no-diagnosis is set'],
  ])('says once that the option is off without %s', async (_, flags, reason) => {
    const script = 'import rankzero; rankzero.init().log({"recall": float("nan")})'
    const command = [...ABORT, ...flags, '--nproc', '2', '--', VENV_PYTHON, '-c', script]
    const { code, stderr } = await newPlace().run(command)
    expect(code, stderr).toBe(0)
    expect(stderr.match(/--on-nan abort is off \(.*\)/g)).toEqual([`--on-nan abort is off (${reason})`])
  })
})
