import { expect, it } from 'vitest'
import { bootId } from '../../lib/journal/index.ts'
import { withOpenMpiCopies } from '../../lib/launch/open-mpi.ts'
import { restoreOpenMpiCopies } from '../../lib/logger/selection/open-mpi.ts'

const JOB = { RANKZERO_RUN: 'r', RANKZERO_DIR: '/runs', RANKZERO_SUPERVISOR: '5:1:other' }
const RANK = { OMPI_COMM_WORLD_RANK: '1' }

/** The environment of a rank that Open MPI has started with only the `OMPI_*` variables and `own`. */
function restored(job: NodeJS.ProcessEnv, own: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const all = Object.entries(withOpenMpiCopies(job, ['RANKZERO_KAFKA_USER']))
  const env = { ...Object.fromEntries(all.filter(([name]) => name.startsWith('OMPI_'))), ...own }
  restoreOpenMpiCopies(env)
  return env
}

it.each([{}, { RANKZERO_DIR: '/mine' }, { RANKZERO_SUPERVISOR: '5:1:other' }, { PYTHONPATH: '/lib' }])(
  'restores each missing variable beside %o',
  (own) => expect(restored(JOB, { ...RANK, ...own })).toEqual({ ...JOB, ...RANK, ...own }),
)

it.each([
  ['COMET_API_KEY', 'k'],
  ['RANKZERO_KAFKA_PASSWORD', 'k'],
  ['RANKZERO_KAFKA_USER', 'k'],
  ['RANKZERO_WEBHOOK_URL', 'https://example.com/k'],
  ['RANKZERO_OTLP_URL', 'https://me:hunter2@example.com'],
  ['RANKZERO_CLI', '/bin/rankzero'],
  ['RANKZERO_RANK', '0'],
  ['PYTHONPATH', '/lib'],
  ['OMPI_RANKZERO_HEAD', 'of-an-outer-job'],
])('does not pass %s', (name, value) => {
  expect(restored({ ...JOB, [name]: value }, RANK)).toEqual({ ...JOB, ...RANK })
})

it("restores nothing outside a rank, in another job or on the supervisor's host", () => {
  const here = { RANKZERO_SUPERVISOR: `5:1:${bootId()}` }
  expect(restored(JOB, {})).not.toHaveProperty('RANKZERO_RUN')
  expect(restored(JOB, { ...RANK, RANKZERO_SUPERVISOR: '6:1:other' })).not.toHaveProperty('RANKZERO_RUN')
  expect(restored({ ...JOB, ...here }, { ...RANK, ...here })).toEqual({ ...RANK, ...here })
})
