import { expect, test } from 'vitest'
import * as limits from './reference/limits.ts'

test('a batch fits its credit, and a record its frame and its ring', () => {
  expect(limits.BATCH_BYTES * 4).toBeLessThanOrEqual(limits.CREDIT_BYTES)
  expect(limits.RECORD_BYTES_MAX * 2).toBeLessThanOrEqual(limits.FRAME_BYTES_MAX)
  expect(limits.RECORD_BYTES_MAX * 4).toBeLessThanOrEqual(limits.RING_BYTES)
})
