/** The records of real PyTorch jobs on four ranks, judged by the detectors. */
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import type { Finding } from '../../lib/record/diagnosis.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { Job } from './numerics-kit.ts'
import { probed, type Probed } from './probe-kit.ts'

const NAN: Partial<Finding>[] = [{ kind: 'nonfinite', ranks: [1], step: 20 }]
const DRIFT: Partial<Finding>[] = [{ kind: 'drift', ranks: [1], step: 25 }]
const SAME: Partial<Finding>[] = [{ kind: 'duplicate_data', ranks: [0, 1, 2, 3] }]
const JOBS: Record<string, Partial<Finding>[]> = {
  'ddp-nan-accumulate': NAN,
  'ddp-nan-compiled': NAN,
  'hand-nan': NAN,
  'fsdp-nan': NAN,
  'ddp-nan-all': [{ kind: 'nonfinite', ranks: [], step: 20 }],
  // The update damages the parameters while all gradients are finite.
  'ddp-update-all': [{ kind: 'nonfinite', ranks: [], step: 20 }],
  'ddp-update-all-last': [{ kind: 'nonfinite', ranks: [], step: 20 }],
  'ddp-drift': DRIFT,
  'hand-drift': DRIFT,
  'ddp-bypass': [{ kind: 'drift', ranks: [] }],
  'ddp-same-dropout': SAME,
  'hand-pairs': SAME,
  'fsdp-same': SAME,
  'ddp-scaler': [],
  'ddp-scaler-fused': [],
  fsdp: [],
  'ddp-zero': [],
  'ddp-local': [],
  'ddp-localhook': [],
  'hand-local': [],
  'ddp-validate': [],
  'ddp-constant': [],
  'ddp-sliced': [],
  'ddp-sliced-dropout': [],
  'hand-sliced-dropout': [],
  'ddp-picked-dropout': [],
  'independent-same': [],
}
const COMPARED = ['ddp-nan-compiled', 'fsdp', 'ddp-scaler', 'ddp-same-dropout']
let on: Probed

const start = (diagnosis: string, jobs: string[]): Probed =>
  probed(
    [join(import.meta.dirname, 'numerics_trainer.py'), ...jobs],
    { RANKZERO_DIAGNOSIS: diagnosis, GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' },
    VENV_PYTHON,
  )

beforeAll(() => {
  on = start('on', Object.keys(JOBS))
}, 600_000)

it.each(Object.entries(JOBS))('%s', (job, expected) => {
  const probes = on.probes.filter(({ identity }) => identity['role'] === job)
  expect(probes).toHaveLength(4)
  expect(probes.flatMap(({ records }) => records).filter(({ type }) => type === 'disabled')).toEqual([])
  const findings = new Job(4).tick(
    (rank) => {
      const { records, counters } = probes[rank]!
      const known = Object.entries(counters).filter(([, value]) => !Number.isNaN(value))
      return { records, counters: Object.fromEntries(known) }
    },
    { final: true },
  )
  expect(findings).toMatchObject(expected)
})

it('gives the same weights, graphs and graph breaks with diagnosis on and off', () => {
  const resultsOf = ({ stdout }: Probed): string[] =>
    stdout.split('\n').filter((line) => COMPARED.some((job) => line.startsWith(`["${job}",`)))
  expect(resultsOf(on)).toHaveLength(4 * COMPARED.length)
  expect(resultsOf(on).toSorted()).toEqual(resultsOf(start('off', COMPARED)).toSorted())
}, 600_000)
