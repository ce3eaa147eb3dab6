/** What config.test.ts and config.long.test.ts share. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { readConfig } from '../../lib/config/layers.ts'

export let root: string
export let env: Record<string, string>

export function write(name: string, what: unknown, mode = 0o600): string {
  const path = join(root, name)
  writeFileSync(path, typeof what === 'string' ? what : JSON.stringify(what), { mode })
  chmodSync(path, mode)
  return path
}

export const read = () => readConfig(env, { cwd: root })
export const problems = () => read().problems.map(({ code, message, remedy }) => ({ code, message, remedy }))

export function registerHooks(): void {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'rz-config-'))
    mkdirSync(join(root, 'home'))
    env = { HOME: join(root, 'home'), RANKZERO_CONFIG: join(root, 'c.json') }
  })
  afterEach(() => rmSync(root, { recursive: true, force: true }))
}
