/** What lockdb.test.ts and lockdb.long.test.ts share. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { nodeChild, type Child } from './processes.ts'

export interface Tried {
  held: boolean
  term: number | null
  state: Record<string, string> | null
}

export let dir: string
export let path: string
const children: Child[] = []

export async function start(n: number): Promise<Child[]> {
  const started = Array.from({ length: n }, () => nodeChild('lock.mjs', path))
  children.push(...started)
  for (const child of started) await child.next()
  return started
}

export function registerHooks(): void {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'rz-lock-'))
    path = join(dir, 'x.lock')
  })
  afterEach(async () => {
    for (const child of children.splice(0)) {
      child.process.kill('SIGCONT')
      await child.kill()
    }
    rmSync(dir, { recursive: true })
  })
}
