/** Users search docs/guide/troubleshooting.md for the text of a message, so each quote must be current. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const ROOT = join(import.meta.dirname, '../..')

test('every message on the troubleshooting page is in the source', () => {
  const page = readFileSync(join(ROOT, 'docs/guide/troubleshooting.md'), 'utf8')
  const quoted = [...page.matchAll(/^\| `([^`]+)` \|/gm)].map((match) => match[1]!)
  const source = readdirSync(join(ROOT, 'lib'), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(ts|py)$/.test(path))
    .map((path) => readFileSync(join(ROOT, 'lib', path), 'utf8'))
    .join('\n')
  expect(quoted.length).toBeGreaterThan(30)
  expect(quoted.filter((message) => !source.includes(message))).toEqual([])
})
