/** Hangs, long pauses that are none, and crashes of a DDP job on simulated GPUs. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { until } from '../scenario/harness.ts'
import { DEFAULT_BACKEND, EARLIER_BACKEND, GpuJob, onEachBackend } from './kit.ts'

const ABORT = ['--on-hang', 'abort']
/** A host that spins would by itself be reason to wait longer. */
const SLEEPING = { CUDASIM_SPIN: '0' }

function isRunning(pid: string): boolean {
  const stat = `/proc/${pid}/stat`
  return existsSync(stat) && !readFileSync(stat, 'utf8').includes(') Z ')
}

onEachBackend((backend) => {
  for (const [incident, seconds] of [
    // All ranks have the same collective, which alone is reported after two minutes.
    ['busy_before_collective', 135],
    ['busy_gpu', 35],
    ['busy_side_stream', 35],
    ['slow_async_save', 35],
  ] as const) {
    it(`does not abort a job with a ${incident} for ${seconds} s`, async (test) => {
      const env = { ...SLEEPING, LONG_S: `${seconds}` }
      const options = { backend, ranks: 2, faulty: 1, flags: ABORT, env }
      const job = await GpuJob.start(test, ['incidents.py', incident], options)
      const { code, stderr } = await job.started.ended
      expect(code, stderr).toBe(0)
      expect(job.findings).toEqual([])
    })
  }

  for (const [incident, message] of [
    ['early_barrier', /^Rank 1 calls (barrier|all_reduce of size 1) in early_barrier .*; ranks 0, 2 wait/],
    ['other_size', /^Rank 1 calls all_reduce of size 8 .*; ranks 0, 2 wait in all_reduce of size 4/],
  ] as const) {
    it(`names the rank that has the mismatch in ${incident}`, async (test) => {
      const job = await GpuJob.start(test, ['incidents.py', incident], { backend, ranks: 3, faulty: 1 })
      expect(await job.finding('hang')).toMatchObject({ ranks: [1], step: 10 })
      expect(job.findings[0]!.message).toMatch(message)
    })
  }

  it('names the rank that does not send', async (test) => {
    const job = await GpuJob.start(test, ['incidents.py', 'missing_send'], { backend, ranks: 2, faulty: 0 })
    const { message } = await job.finding('hang')
    expect(message).toMatch(/^Rank 0 is stuck in missing_send .*; rank 1 waits in recv$/)
  })

  it("names the line of a stuck loader worker, and ends the worker with the job's ranks", async (test) => {
    const options = { backend, ranks: 2, faulty: 1, flags: ABORT }
    const job = await GpuJob.start(test, ['incidents.py', 'stuck_worker'], options)
    const { message } = await job.finding('hang')
    expect(message).toMatch(/^Rank 1 is stuck in read_shard \(simulated.py:\d+\).*in a DataLoader worker/)
    const worker = readFileSync(join(job.place.root, 'stuck'), 'utf8')
    await until('the end of the worker', 60_000, () => !isRunning(worker))
  })

  it.for(['device_error', 'out_of_memory'])('names the rank that has a %s', async (incident, test) => {
    const options = { backend, ranks: 2, faulty: 1, torchrun: incident === 'device_error' }
    const job = await GpuJob.start(test, ['incidents.py', incident], options)
    await job.started.ended
    expect(job.findings).toMatchObject([{ kind: 'crash', ranks: [1], step: 10 }])
    expect(job.findings[0]!.message).toMatch(/CUDA|NCCL/)
  })

  it('does not blame the rank that the watchdog ends after a timeout', async (test) => {
    const job = await GpuJob.start(test, ['incidents.py', 'timeout'], { backend, ranks: 2, faulty: 1 })
    await job.started.ended
    expect(job.findings).toHaveLength(1)
    expect(job.findings[0]!.ranks).not.toContain(0)
  })
})

describe('other settings', { concurrent: true }, () => {
  it('names the rank whose larger collective has ended on its peers', async (test) => {
    const options = { backend: DEFAULT_BACKEND, ranks: 3, faulty: 1, env: { CUDASIM_SHORTER_ENDS: '1' } }
    const job = await GpuJob.start(test, ['incidents.py', 'other_size'], options)
    const { message } = await job.finding('hang')
    expect(message).toMatch(/^Rank 1 calls all_reduce in other_size .*; ranks 0, 2 wait in all_reduce$/)
  })

  it('finds a hang without the Flight Recorder, and says once that it is off', async (test) => {
    const options = { backend: DEFAULT_BACKEND, ranks: 2, faulty: 1, env: { TORCH_FR_BUFFER_SIZE: '0' } }
    const job = await GpuJob.start(test, ['incidents.py', 'stuck_worker'], options)
    expect(await job.finding('hang')).toMatchObject({ ranks: [1] })
    const line = /the check 'flight_recorder' is off on rank \d \(TORCH_FR_BUFFER_SIZE is 0; unset it\)/g
    expect(job.started.stderr().match(line)).toHaveLength(1)
    expect((await job.place.run(['status'])).stdout.match(line)).toHaveLength(1)
  })

  it('does not abort a pipeline job whose point-to-point calls are never retired', async (test) => {
    const options = { backend: EARLIER_BACKEND, ranks: 2, faulty: 0, flags: ABORT, env: { LONG_S: '135' } }
    const job = await GpuJob.start(test, ['incidents.py', 'checkpoint_after_exchange'], options)
    expect((await job.started.ended).code).toBe(0)
    expect(job.findings).toEqual([])
  })

  it("shows a straggler's throttled GPU, also in a job that never calls init()", async (test) => {
    const bin = scratch('disk')
    const rows = ['4, 1410, 0x0', '5, 1410, 0x0', '6, 600, 0x40'].map((row) =>
      row.replace(',', ', 99, 1, 2, 300, 80,'),
    )
    writeFileSync(join(bin, 'nvidia-smi'), `#!/bin/sh\necho "${rows.join('\n')}"\n`, { mode: 0o755 })
    const env = { PATH: `${bin}:${process.env['PATH']}`, CUDA_VISIBLE_DEVICES: '6,4' }
    const job = await GpuJob.start(test, ['styles.py', 'ddp'], {
      backend: DEFAULT_BACKEND,
      ranks: 2,
      faulty: 0,
      env,
    })
    job.create('slow_gpu')
    const note = 'its GPU 6 runs at 600 MHz instead of 1410 MHz and is throttled (thermal).'
    await job.until('the note', () => job.findings.some(({ message }) => message.endsWith(note)))
    expect(job.findings).toMatchObject([{ kind: 'straggler', ranks: [0] }])
  })

  it('finds the straggler of the example, which uses CUDA and NCCL', async (test) => {
    const script = ['../../examples/pytorch-ddp/faults.py', '--fault', 'straggler', '--steps', '100000']
    const job = await GpuJob.start(test, script, { backend: DEFAULT_BACKEND, ranks: 2, torchrun: true })
    expect(await job.finding('straggler')).toMatchObject({ ranks: [1], phase: 'data' })
    expect(job.started.stdout()).toContain('Training on cuda with nccl')
  })
})
