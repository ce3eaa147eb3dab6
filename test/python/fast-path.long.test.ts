import { expect, it } from 'vitest'
import { SEED } from '../scenario/harness.ts'
import { CLIENT, leave, VENV_PYTHON } from './kit.ts'

function recordsOf(isGeneral: 'True' | 'False') {
  const env = { PYTHONPATH: `${CLIENT}:${import.meta.dirname}` }
  const { status, stdout, stderr, journals } = leave(
    `import fast_path; fast_path.main(${SEED}, ${isGeneral})`,
    env,
    VENV_PYTHON,
  )
  expect(status, stderr).toBe(0)
  const { taken, refused } = journals[0]!
  const layouts = taken.flatMap(({ body }) => (body as { names?: string[] } | undefined)?.names?.join() ?? [])
  const values = taken.flatMap((one) => (one.values ? [[one.layout, one.step, one.weight, one.values]] : []))
  return { stdout, refused, layouts, values }
}

it(`the fast and the general path of log() write the same records (seed ${SEED})`, () => {
  const general = recordsOf('True')
  expect(general.values.length).toBeGreaterThan(1000)
  expect(general.stdout).toMatch(/^\{'a.* 0\n$/)
  expect(recordsOf('False')).toEqual(general)
})

it('a repeated call with CPU scalars makes as many Python calls for 100 values as for 2', () => {
  const code = `
import sys, numpy, rankzero, torch
run = rankzero.init()
def calls(count):
    values, seen = {"a": {str(at): (torch.tensor, numpy.float32)[at % 2](1) for at in range(count)}}, []
    for profile in None, lambda frame, event, _: seen.append(event):
        sys.setprofile(profile)
        run.log(values), run.log(values["a"])
    sys.setprofile(None)
    return seen.count("call")
print(min(calls(100) for _ in range(3)) - min(calls(2) for _ in range(3)))`
  expect(leave(code, {}, VENV_PYTHON).stdout).toBe('0\n')
})
