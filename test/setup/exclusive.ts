import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Runs an installation into `folder` while no other test file does. The lock is held by a process that reads
 * a pipe from this one, so an interrupted test run leaves no lock behind.
 */
export async function exclusive(folder: string, install: () => Promise<void> | void): Promise<void> {
  mkdirSync(dirname(folder), { recursive: true })
  const holder = spawn('flock', [`${folder}.lock`, 'sh', '-c', 'echo && exec cat'])
  try {
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
    if (holder.exitCode !== null) throw new Error(`flock could not lock ${folder}.lock`)
    await install()
  } finally {
    holder.stdin.end()
  }
}
