/**
 * Gives each run of vitest its own temporary directory, and removes it and its processes at exit. Frameworks
 * and browsers leave files that no test knows of, and a test that is interrupted runs no hooks.
 */
import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

const VARIABLE = 'RZ_TEST_TMPDIR'
/** Daemons restart each other, so one pass may not find all. */
const PASSES_MAX = 100

/** For caches that outlive a run of vitest. */
export const lastingTmpdir = () => (process.env[VARIABLE] ? dirname(process.env[VARIABLE]) : tmpdir())

/** @returns {[pid: number, text: string][]} The environment of each process. */
function listProcesses() {
  if (!existsSync('/proc/self')) {
    const { stdout } = spawnSync('/bin/ps', ['-A', '-E', '-ww', '-o', 'pid=,command='], { encoding: 'utf8' })
    return (stdout ?? '').split('\n').map((line) => [parseInt(line), line])
  }
  return readdirSync('/proc')
    .filter(Number)
    .map((pid) => {
      try {
        return [Number(pid), readFileSync(`/proc/${pid}/environ`, 'utf8')]
      } catch {
        return [Number(pid), ''] // It has exited, or belongs to another user.
      }
    })
}

/** @param {string} dir */
function killUsersOf(dir) {
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    const left = listProcesses().filter(([pid, text]) => pid !== process.pid && text.includes(`=${dir}`))
    if (left.length === 0) return
    spawnSync('/bin/sh', ['-c', `kill -KILL ${left.map(([pid]) => pid).join(' ')}`])
  }
}

/** Does nothing in a process that has inherited such a directory. */
export function usePrivateTmpdir() {
  if (process.env[VARIABLE]) return
  // The name is short, because the path of a socket has at most 107 bytes.
  const dir = mkdtempSync(join(tmpdir(), 'rz'))
  // Some tests run programs as other users.
  chmodSync(dir, 0o1777)
  Object.assign(process.env, { TMPDIR: dir, [VARIABLE]: dir })
  process.once('exit', () => {
    killUsersOf(dir)
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
  })
}
