import { expect, it } from 'vitest'
import { plain, shrink } from '../../lib/logger/values/plain.ts'

it('an unreadable or oversized value costs only that value, and is named', () => {
  const revoked = Proxy.revocable({}, {})
  revoked.revoke()
  const reasons: string[] = []
  const copy = plain({
    ids: new Float32Array(300_000), model: { get depth() { throw new Error('unset') }, width: 8 },
    list: [revoked.proxy, 1], after: { lr: [0.1] },
  }, (why) => reasons.push(why)) as Record<string, unknown>
  shrink(copy, 1000, (why) => reasons.push(why))
  expect(copy).toEqual({
    ids: '[too large]', model: { depth: '[threw]', width: 8 }, list: ['[threw]', 1], after: { lr: [0.1] },
  })
  expect(reasons.map((why) => why.split(' ', 1)[0])).toEqual(["'ids'", "'model.depth'", "'list'", "'ids'"])
  expect(reasons[1]).toContain('Error: unset')
})

it('equal sets are equal lists', () => {
  const items = ['b', 10, [1], 'a', 9]
  for (const each of [items, items.toReversed()]) expect(plain(new Set(each))).toEqual([9, 10, 'a', 'b', [1]])
})
