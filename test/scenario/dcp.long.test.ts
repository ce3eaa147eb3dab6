/** `torch.distributed.checkpoint` keeps the state of any rank, which may take it while rank 0 validates. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { Place, until } from './harness.ts'

const SAVERS = ['async_save', 'save']

it('with dcp.save and async_save, two kills leave the rows of an uninterrupted run', async (test) => {
  const place = new Place({ GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1', RANKZERO_EXIT_TIMEOUT: '60' })
  test.onTestFinished(() => place.dispose())
  const { code, stderr } = await place.run(
    [VENV_PYTHON, join(import.meta.dirname, 'dcp_job.py'), ...SAVERS],
    envOf(place),
  )
  expect(code, stderr).toBe(0)
  await until('the end of the runs', 120_000, () =>
    place.runs().every((run) => place.picture(run)?.state === 'ended'),
  )
  for (const key of SAVERS) {
    const curveOf = (name: string): unknown[] =>
      place.rows(key, '--metric', name).map(({ step, value }) => [step, value])
    expect(curveOf('val'), key).toEqual([0, 1, 2, 3, 4].map((epoch) => [epoch, 4 * epoch + 3]))
    expect(curveOf('loss'), key).toEqual(
      Array.from({ length: 20 }, (_, step) => [step, expect.closeTo(0.9 ** (step + 1), 5)]),
    )
  }
})
