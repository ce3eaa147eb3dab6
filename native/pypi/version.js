// `npm version` runs this when it has written package.json: both clients have the number, too.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '../..')
const clients = ['lib/python/rankzero/_base/version.py', 'lib/base/package.ts']
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
for (const client of clients) {
  const text = readFileSync(join(root, client), 'utf8')
  const number = /(?<=^(__version__|export const VERSION) = .)[^'"]*/m
  writeFileSync(join(root, client), text.replace(number, version))
}
execFileSync('git', ['add', ...clients], { cwd: root })
