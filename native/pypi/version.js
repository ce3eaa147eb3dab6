// `npm version` runs this when it has written package.json: the Python client has the number, too.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '../..')
const client = 'lib/python/rankzero/_base/version.py'
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const text = readFileSync(join(root, client), 'utf8')
writeFileSync(join(root, client), text.replace(/^__version__ = .*$/m, `__version__ = "${version}"`))
execFileSync('git', ['add', client], { cwd: root })
