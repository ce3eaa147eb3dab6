/** What a job without roles or resume must not pay for. */
import { expect, it } from 'vitest'
import { leave } from './kit.ts'

it('holds a bounded number of descriptors for runs that are not delivered yet', () => {
  const { stdout, stderr } = leave(`import os, rankzero
from rankzero._base.limits import EXIT_RUNS_MAX
def held_after(runs):
    for _ in range(runs): rankzero.init().end()
    return len(os.listdir('/proc/self/fd'))
print(held_after(EXIT_RUNS_MAX) - held_after(10))`)
  expect(stdout, stderr).toBe('0\n')
})
