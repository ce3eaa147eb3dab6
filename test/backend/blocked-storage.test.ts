import { expect, it } from 'vitest'
import { blockedBackend } from '../../lib/backend/blocked.ts'
import { Outboxes } from '../../lib/delivery/index.ts'
import { storageOf } from '../../lib/delivery/uploads.ts'
import { newDesk } from '../state/resume-desk.ts'

it("a run's bucket stays its storage if that backend cannot be opened", () => {
  const { state, ledger } = newDesk()
  const backends = ['s3', 'bucket'].map((name) => blockedBackend(name, new Error('invalid setting')))
  const outboxes = new Outboxes(backends, { state, ledger, closing: false } as never)
  expect(storageOf(outboxes)?.backend.name).toBe('bucket')
})
