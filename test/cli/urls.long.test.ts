/** A URL in a path option must not become a local folder such as `ftp:`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Place } from '../scenario/harness.ts'

it.each([
  ['export', '--out'],
  ['ui', '--save'],
  ['run', '--dir'],
  ['sync', '--from'],
  ['drill', '--dir'],
])('%s %s refuses a URL', async (command, flag) => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const done = await place.run([command, flag, 'ftp://host/x', ...(command === 'run' ? ['--', 'true'] : [])])
  expect([done.code, done.stderr]).toEqual([2, expect.stringContaining('only local paths')])
  expect(existsSync(join(place.root, 'ftp:'))).toBe(false)
})
