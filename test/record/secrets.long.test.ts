/** Secrets in very long lines. */
import { describe, expect, test } from 'vitest'
import { whyNotInPatch } from '../../lib/record/secrets.ts'

describe('a file of a patch', () => {
  test('with a very long line is read once, not from each sign on', () => {
    for (const unit of ['a-', 'a.b+', 'token ', 'x://a:', 'eyJ']) {
      expect(whyNotInPatch('data.txt', unit.repeat(500_000))).toBeNull()
    }
  })
})
