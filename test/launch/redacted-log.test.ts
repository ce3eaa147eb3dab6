import { expect, test } from 'vitest'
import { RedactedLog } from '../../lib/launch/console/redacted-log.ts'

function openLog() {
  const written: Buffer[] = []
  const log = new RedactedLog((bytes) => written.push(bytes), [])
  return { log, text: () => Buffer.concat(written).toString('latin1') }
}

test('a secret is redacted wherever a read ends, and other bytes stay', () => {
  const output = Buffer.from('\xff\r50%\rapi_key=abc123\nlast', 'latin1')
  for (let at = 0; at <= output.length; at++) {
    const { log, text } = openLog()
    log.push(output.subarray(0, at))
    log.push(output.subarray(at))
    log.flush()
    expect(text()).toBe('\xff\r50%\rapi_key=***\nlast')
  }
})

test('an unfinished line is written without waiting for its end', async () => {
  const { log, text } = openLog()
  log.push(Buffer.from('Loading... '))
  await expect.poll(text, { timeout: 30_000 }).toBe('Loading... ')
})
