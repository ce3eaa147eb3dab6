/** What runnable.test.ts and runnable.long.test.ts share. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'

export const place = mkdtempSync(join(tmpdir(), 'rz-command-'))
export const file = (name: string, text: string | Buffer, mode = 0o755): string => {
  writeFileSync(join(place, name), text, { mode })
  return join(place, name)
}
file('plain', 'text', 0o644)
file('tool', '#!/bin/sh\n')

export function registerHooks(): void {
  afterAll(() => rmSync(place, { recursive: true }))
}
