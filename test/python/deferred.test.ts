/** The journals that a process leaves when it is killed between two trainings. */
import { expect, it } from 'vitest'
import { leave } from './kit.ts'

const START = `import os, pathlib, rankzero
from rankzero._logger import trainings
rankzero.init()
last = trainings.begin({})
last.log({"score": 1})
early, other = trainings.defer({}), trainings.defer({})
begin = lambda: trainings.begin({})
kill = lambda: os.kill(os.getpid(), 9)
`

it.each<[string, number[], number[]]>([
  ['pass', [1, 2, 3], []],
  ['early.settle()', [1, 2, 3], []],
  ['last.end()', [1, 2, 3], []],
  ['early.settle(lambda: (last.end(), kill()))', [1, 2, 3], []],
  ['early.settle(lambda: (begin(), kill()))', [1, 2, 3], []],
  ['early.settle(begin); early.log({"score": 4})', [1, 3], [2, 4]],
  ['os.wait() if os.fork() else early.log({"score": 4})', [1, 2, 3, 4], []],
])('each value is in one run after %s', (action, ...expected) => {
  const code = `${START}early.log({"score": 2}); other.log({"score": 3})\n${action}\nkill()`
  const { journals, signal, stderr } = leave(code)
  expect(signal, stderr).toBe('SIGKILL')
  const valuesOf = (isLast: boolean): number[] =>
    journals
      .filter(({ origin }) => (origin.job === undefined) === isLast)
      .flatMap(({ logged }) => logged.flatMap(([, values]) => values))
      .sort((a, b) => a - b)
  expect([valuesOf(true), valuesOf(false)]).toEqual(expected)
})

it('a run in another directory gets the file as it was, warnings appear once, and no file is left', () => {
  const { stdout, stderr } = leave(`${START}file = pathlib.Path("split")
file.write_text("kept")
early.asset(file)
file.unlink()
early.log({"refused": "text"})
for _ in range(2):
    early.params({"overflows the ring": "x" * 400_000})
standby = last._lifecycle.standby._journal.instance
suffixes = lambda: sorted(path.suffix for path in pathlib.Path().rglob(standby + "*"))
print(*suffixes())
early.settle(lambda: trainings.begin({"dir": "elsewhere"}))
print(*suffixes(), *(path.read_text() for path in pathlib.Path("elsewhere/.assets").glob("?" * 64)))`)
  expect(stdout, stderr).toBe('.jnl .lock .seg\nkept\n')
  expect(stderr.match(/'refused'/g)).toHaveLength(1)
})
