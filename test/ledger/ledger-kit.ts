/** What ledger.test.ts and ledger.long.test.ts share. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach } from 'vitest'

export let dir: string
export let path: string

export const child = resolve(import.meta.dirname, 'child', 'ledger.mjs')

export function registerHooks(): void {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'rz-ledger-'))
    path = join(dir, 'ledger.sqlite')
  })
  afterEach(() => rmSync(dir, { recursive: true }))
}
