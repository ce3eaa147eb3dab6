/** Which SQLite is used is no business of who starts a run. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { isDamaged } from '../../lib/ledger/sqlite.ts'
import { scratch } from '../journal/helpers.ts'

test('a process that opens a ledger prints nothing, on any Node', () => {
  const dir = mkdtempSync(join(tmpdir(), 'rz-sqlite-'))
  try {
    const room = resolve(import.meta.dirname, '../../dist/ledger/index.js')
    const code = `import { openLedger } from ${JSON.stringify(room)}
openLedger(${JSON.stringify(join(dir, 'ledger.sqlite'))}).close()`
    const done = spawnSync(process.execPath, ['--input-type=module', '-e', code], { encoding: 'utf8' })
    expect([done.status, done.stdout, done.stderr]).toEqual([0, '', ''])
  } finally {
    rmSync(dir, { recursive: true })
  }
})

test.each([
  ['no header', (path: string) => writeFileSync(path, readFileSync(path).fill(0, 0, 64)), /elsewhere/],
  ['too few pages', (path: string) => truncateSync(path, 8192), /\.recover/],
])('readers and writers recognize a ledger with %s as damaged', (_, damage, remedy) => {
  for (const readonly of [false, true]) {
    const path = join(scratch('disk'), 'ledger.sqlite')
    openLedger(path).close()
    damage(path)
    const read = () => [...openLedger(path, { readonly }).entries()]
    expect(read).toThrow(expect.objectContaining({ remedy: expect.stringMatching(remedy) }))
    expect(read).toThrow(expect.toSatisfy(isDamaged))
  }
})
