/** The arguments of log() in each version of Python. */
import { expect } from 'vitest'
import { itInEachPython, leave } from './kit.ts'

const START = 'import rankzero\nrun = rankzero.init()\n'

itInEachPython('log() takes any arguments, tells odd ones once', (program) => {
  const {
    status,
    stderr,
    journals: [left],
  } = leave(
    `${START}
for i in range(3): run.log({"a": i}, step=i, commit=False)
run.log({"a": 3}, 10); run.log({"a": 4}, 11, 32); run.log({"a": 5}, 12, step=13)
run.log(values={"a": 6}, step=14)
run.log({"a": 7}, None, 2); run.log({"a": 8}, 16, 1, "more", self=1, values=2)
run.log(); run.log(loss=0.5); run.log("loss", 0.5, 3, 4)
`,
    {},
    program,
  )
  expect(status).toBe(0)
  expect(left!.logged).toEqual(
    [
      [0, 0],
      [1, 1],
      [2, 2],
      [10, 3],
      [11, 4],
      [12, 5],
      [14, 6],
      [15, 7],
      [16, 8],
    ].map(([s, v]) => [s, [v]]),
  )
  expect(left!.refused).toEqual({ argument: 9, values: 3 })
  expect(left!.end).toMatchObject({ logged: 9, refused: 3 })
  const odd = [...stderr.matchAll(/log\(\): (.*) is ignored\. It takes values, step and weight\./g)]
  expect(odd.map(([, what]) => what)).toEqual([
    'commit (False)',
    'step (13)',
    "argument 4 ('more')",
    'self (1)',
    'values (2)',
    'loss (0.5)',
  ])
})
