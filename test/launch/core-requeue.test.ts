import { expect, it } from 'vitest'
import { continuable, signatureOf } from '../../lib/lock/core-requeue.ts'

/** Earlier commands that end with `!` were interrupted. */
function matches(earlier: string[], command: string): string[] {
  const runs = earlier.map((line) => ({
    line,
    isFinished: !line.endsWith('!'),
    signature: signatureOf(line.replace('!', '').split(' ')),
  }))
  return continuable(runs, signatureOf(command.split(' '))).map(({ line }) => line)
}

it.each<[string, string[], string, string[]]>([
  ['other launcher options', ['srun -n 4 a.py'], 'srun -n 2 a.py', ['srun -n 4 a.py']],
  ['the line with the same arguments', ['a.py 1', 'a.py 2!'], 'a.py 1', ['a.py 1']],
  ['an added checkpoint', ['b.py', 'a.py 1!'], 'a.py 1 --from x', ['a.py 1!']],
  ['changed arguments of the only run', ['a.py --from x!'], 'a.py --from y', ['a.py --from x!']],
  ['no finished run for the next trial', ['a.py 1'], 'a.py 2', []],
  ['no interrupted run for the next trial', ['a.py 1', 'a.py 2!'], 'a.py 3', []],
  ['no run of another script', ['a.py!'], 'b.py', []],
])('a requeued command matches: %s', (_, earlier, command, expected) => {
  expect(matches(earlier, command)).toEqual(expected)
})
