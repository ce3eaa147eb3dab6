/** What meeting.test.ts and meeting.long.test.ts share. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import type { Endpoint } from '../../lib/record/run-status.ts'

export const MEETING = 'ab'.repeat(16)
export const endpoint: Endpoint = {
  meeting: MEETING,
  run: '20260101-000000.000-abcdef',
  dir: '/runs/ü',
  host: '127.0.0.1',
  hostname: 'h',
  port: 40_000,
  pid: 77,
  procStart: 5,
  term: 3,
  ledger: 'cd'.repeat(16),
  key: 'k',
  state: 'live',
}

export let dir: string

export function registerHooks(): void {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'rz-meet-'))
  })
  afterEach(() => rmSync(dir, { recursive: true }))
}
