import { expect, it } from 'vitest'
import { leave } from './kit.ts'

it('a table that does not fit into memory is refused with a reason', () => {
  const left = leave(`
import rankzero
def rows():
    raise MemoryError
    yield
rankzero.init().table("big", rows())`)
  expect(JSON.stringify(left)).toContain('big: there is not enough memory')
})
