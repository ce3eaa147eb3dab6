/** What lib/cli/processes/bundle.js saves depends on how rolldown writes its output. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { CLI } from '../scenario/harness.ts'

describe.each(['run', 'agent', 'aggregator'])('the bundle of %s', (name) => {
  const code = (): string => readFileSync(join(CLI, '..', name, 'index.js'), 'utf8')

  test('takes one byte per character, and loads rare modules of Node on demand', () => {
    expect(code().match(/\P{ASCII}/gu)).toBeNull()
    expect(code().match(/= require\("node:(tls|tty|readline|dns\/promises)"\)|performance\.now/g)).toBeNull()
  })

  test('starts with no complaint of V8 about a flag', () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [CLI, name], { encoding: 'utf8' })
    expect([status, stdout]).toEqual([2, ''])
    expect(stderr).toMatch(/^rankzero: /)
  })
})
