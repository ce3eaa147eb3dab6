/** The probe in real PyTorch jobs: it measures each rank's own time, and changes nothing. */
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { VENV_PYTHON } from '../python/kit.ts'
import { probed, type LeftProbe, type Probed } from './probe-kit.ts'

const TRAINING = ['ddp', 'fsdp', 'accumulation', 'by_hand', 'compiled']
const JOBS = [...TRAINING, 'subclass']
let on: Probed
let off: Probed

const start = (diagnosis: string): Probed =>
  probed(
    [join(import.meta.dirname, 'probe_trainer.py'), ...JOBS],
    { RANKZERO_DIAGNOSIS: diagnosis, GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' },
    VENV_PYTHON,
  )
const resultsOf = ({ stdout }: Probed, job: string): unknown[] =>
  stdout
    .split('\n')
    .toSorted()
    .filter((line) => line.startsWith(`{"job": "${job}"`))
    .map((line) => JSON.parse(line) as unknown)
const probesOf = (job: string): LeftProbe[] => on.probes.filter(({ identity }) => identity['role'] === job)

beforeAll(() => {
  on = start('on')
  off = start('off')
}, 1_200_000)

it.each(JOBS)('%s: weights, compiled graphs and errors are the same with diagnosis on and off', (job) => {
  expect(resultsOf(on, job)).toHaveLength(2)
  expect(resultsOf(on, job)).toEqual(resultsOf(off, job))
})

it('starts one probe per rank, and none for the launcher or a loader worker', () => {
  expect([on.probes.length, off.probes.length]).toEqual([2 * JOBS.length, 0])
})

it.each(JOBS)('%s: disables no check, except that of values for a compiled optimizer', (job) => {
  const disabled = probesOf(job).map(({ records }) => records.filter(({ type }) => type === 'disabled'))
  const expected = job === 'compiled' ? [{ check: 'values' }] : []
  expect(disabled).toMatchObject([expected, expected])
})

it.each(TRAINING)('%s: counts the steps, and tells the slow rank from the one that waits', (job) => {
  const [waiting, slow] = probesOf(job).map(({ counters }) => counters)
  expect([waiting, slow]).toMatchObject([{ steps: 6, group: 3, waiting: 0, compiling: 0 }, { steps: 6 }])
  // There are two delays per step, so a missed wait would put the first ratio at 1/2.
  expect(waiting!['computeMs']! / slow!['computeMs']!).toBeLessThan(0.4)
  expect(waiting!['waitMs']!).toBeGreaterThan(slow!['waitMs']!)
})

it('counts batches, forward passes and backward passes with accumulation', () => {
  expect(probesOf('accumulation')[0]!.counters).toMatchObject({ batches: 12, forwards: 12, backwards: 12 })
})

it('counts compilation separately, and only where it happens', () => {
  const compiles = TRAINING.filter((job) => probesOf(job)[0]!.counters['compileMs']! > 0)
  expect(compiles).toEqual(['compiled'])
})

it('leaves no trace in a pickled model', () => {
  expect(resultsOf(on, 'ddp')).toMatchObject([{ isPortable: true }, { isPortable: true }])
})
