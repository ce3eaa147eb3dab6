import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { redactRecord } from '../../lib/record/redaction.ts'

it.each(['line', 'printed', 'open'])('redacts the field %s of a text record', (field) => {
  const body = Buffer.from(JSON.stringify({ [field]: 'password=hush-4f9a8b7c 42%', stream: 'stderr' }))
  const stored = Buffer.from(redactRecord(Kind.text, body, [])).toString()
  expect(stored).toBe(JSON.stringify({ [field]: 'password=*** 42%', stream: 'stderr' }))
})
