/**
 * Finds the aggregator of another job that holds this job's run, such as a training that an evaluation joins.
 * The run directory names it. When it exits, the lock of that directory decides which job starts the next.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { native } from '../../base/native.ts'
import { readJson } from '../../ledger/json-file.ts'
import { isHeld } from '../../ledger/lockdb.ts'
import { fencePath, meetingSecretPath } from '../../lock/index.ts'
import { joinRequestPath } from '../../lock/resume.ts'
import type { Endpoint } from '../../record/run-status.ts'
import type { Target } from './core-seek.ts'

export interface FollowOptions {
  meeting: string
  /** Parent of the run directories. */
  dir: string
  lockDir: string
  /** Our host name. */
  node: string
}

/** Null: no other job holds the run. Empty: its aggregator does not listen for this node yet. */
export function otherJobTargets(run: string, options: FollowOptions): Target[] | null {
  const { meeting, dir, lockDir, node } = options
  const runDir = join(dir, run)
  const endpoint = readJson<Endpoint>(join(runDir, 'endpoint.json'))
  if (endpoint === null) return null
  const { hostname, wide, term } = endpoint
  // A container may have the name of its host, but not its lock directory.
  const secret = meetingSecretPath(lockDir, endpoint.meeting)
  const isDiscoverable =
    hostname === node ? existsSync(secret) : wide !== undefined && endpoint.widened !== true
  if ((endpoint.meeting === meeting && isDiscoverable) || !isLocked(fencePath(runDir))) return null
  const target = (host: string, port: number, secretFile: string): Target => ({
    host,
    port,
    secretFile,
    mark: `${host} ${port} term ${term}`,
    joins: run,
  })
  if (hostname === node && existsSync(secret)) return [target(endpoint.host, endpoint.port, secret)]
  if (wide !== undefined) {
    const hosts = hostname === node ? [endpoint.host, ...wide.addresses] : wide.addresses
    return hosts.map((host) => target(host, wide.port, wide.secretFile))
  }
  try {
    writeFileSync(joinRequestPath(runDir, term), '')
  } catch {
    // The next look tries again, and the data stays on this node meanwhile.
  }
  return []
}

function isLocked(path: string): boolean {
  if (!existsSync(path)) return false
  const holder = native.lockHolder(path)
  return holder === -1 ? isHeld(path) : holder !== 0
}
