/** The directories that a run needs: their file systems, their room, whether they can be written. */
import { existsSync, mkdtempSync, rmdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { storeOf } from '../../artifact/index.ts'
import { isLinked } from '../../artifact/oci/layout.ts'
import { hasRegistry } from '../../artifact/registry.ts'
import { procFile } from '../../base/platform.ts'
import { plural } from '../../base/terminal.ts'
import { RING_BYTES, SHM_FACTOR, SHM_FREE_BYTES_MIN } from '../../journal/limits.ts'
import { native } from '../../base/native.ts'
import { findLeftovers } from '../sync/leftovers.ts'
import type { Finding } from '../../backend/index.ts'
import { localLocksOf } from './core-mounts.ts'

export interface Place {
  what: 'journals' | 'runs' | 'locks'
  path: string
  type: string
  free: number
  total: number
  writable: boolean
}

/** Locks and SQLite need a file system that keeps its word about fcntl. */
const REMOTE = new Set(['nfs', 'lustre', 'gpfs', 'cifs', 'smb2', 'fuse'])

export function placeFindings(places: readonly Place[], localRanks: number): Finding[] {
  const found: Finding[] = []
  for (const { what, path, type, free, writable } of places) {
    const option = what === 'runs' ? '--dir' : what === 'locks' ? 'RANKZERO_LOCK_DIR' : 'RANKZERO_SHM_DIR'
    if (!writable) {
      const level = what === 'journals' ? 'warning' : 'error'
      const closed = `${path} (${what}) is not writable`
      found.push({ level, what: closed, remedy: `specify another directory with ${option}` })
    } else if (what !== 'journals' && REMOTE.has(type)) {
      const local = `specify a local directory with ${option}, unless several nodes must share it`
      const lie = `${path} (${what}) is on ${type}, where locks are not reliable`
      found.push({ level: 'warning', what: lie, remedy: local })
    } else if (what === 'runs' && free < SHM_FREE_BYTES_MIN) {
      const full = `${path} (runs) has less than 1 GiB left`
      found.push({ level: 'warning', what: full, remedy: 'free some space before it is full' })
    }
    if (what !== 'journals' || !writable) continue
    const roomy = free >= SHM_FREE_BYTES_MIN || free >= SHM_FACTOR * RING_BYTES * localRanks
    if (type === 'tmpfs' && roomy) continue
    const left = `${Math.round(free / 2 ** 20)} MiB`
    const why = type === 'tmpfs' ? `has only ${left} left` : `is ${type}, not shared memory`
    found.push({
      level: 'warning',
      what: `${path} (journals) ${why}: log() writes to files, which takes about 1 µs per call`,
      remedy: 'increase shared memory (docker run --shm-size=2g), or set RANKZERO_SHM_DIR to another tmpfs',
    })
  }
  return found
}

/** What ended runs left on this node. */
export function waitingFindings(dir: string, env: NodeJS.ProcessEnv): Finding[] {
  const { leftovers, damaged } = findLeftovers([dir], env)
  const found: Finding[] = damaged.map((text) =>
    ({ level: 'warning', what: `damaged: ${text}`, remedy: 'keep the file for a bug report, or delete it' }))
  const dead = leftovers.filter((one) => one.live === 0 && one.dir === dir)
  if (dead.length > 0) {
    const what = `${plural(dead.length, 'ended run')} left undelivered data on this node`
    found.push({ level: 'info', what, remedy: `rankzero sync --all --dir ${dir}` })
  }
  return found
}

/** Hosts that do not see each other's locks would write one file at once. */
export function lockFindings(places: readonly Place[], mountinfo = procFile('self/mountinfo')): Finding[] {
  return places.flatMap(({ what, path }) => {
    const option = what === 'journals' ? null : localLocksOf(mountinfo, path)
    return option === null ? [] : [{
      level: 'warning',
      what: `${path} (${what}) is mounted with ${option}: locks are not shared between hosts`,
      remedy: 'use it from one host only, or mount it without that option',
    }]
  })
}

/** Versions of artifacts are there for other tools, too, where their store can have a link. */
export function storeFindings(dir: string): Finding[] {
  if (!hasRegistry(dir) || isLinked(storeOf(dir))) return []
  const what = `${storeOf(dir)}/blobs/sha256 is not linked to the store, so OCI tools cannot read artifacts`
  const remedy = 'to read artifacts with skopeo or oras, use a file system that supports links'
  return [{ level: 'info', what, remedy }]
}

/** Of the directory, or of the one that it will be made in. */
export function look(what: Place['what'], path: string): Place {
  let there = path
  while (!existsSync(there) && dirname(there) !== there) there = dirname(there)
  return { what, path, ...native.statfs(there), writable: canWrite(there) }
}

/** Tried for real: permissions say yes to root on file systems that then refuse. */
function canWrite(directory: string): boolean {
  try {
    rmdirSync(mkdtempSync(join(directory, '.rankzero-doctor-')))
    return true
  } catch {
    return false
  }
}
