/** What damage.test.ts and damage.long.test.ts share. */
import { execFileSync } from 'node:child_process'
import { chmodSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, vi } from 'vitest'
import { scratch } from '../journal/helpers.ts'

export function damage(path: string): void {
  const times = join(scratch(), 'times')
  execFileSync('touch', ['-r', path, times])
  chmodSync(path, 0o600)
  writeFileSync(path, Buffer.alloc(statSync(path).size, '?'))
  execFileSync('touch', ['-r', times, path])
}

export function registerHooks(): void {
  afterEach(() => {
    vi.useRealTimers()
  })
}
