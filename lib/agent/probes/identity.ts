/** Finds the directories of probes, and reads who wrote them. See _diagnosis/format.py for the files. */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { readOwn, whyNotOurs } from '../../base/files.ts'
import { native } from '../../base/native.ts'
import { isRunning } from '../../base/platform.ts'
import type { ProcStat } from '../../base/proc-stat.ts'
import { bootId, pidNamespace } from '../../journal/index.ts'
import { peerMeeting } from '../../rank/index.ts'
import type { ProbeIdentity } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { probeFileSchema, probeIdentitySchema } from '../../wire/bodies.ts'
import { COUNTERS_MAX, IDENTITY_BYTES_MAX } from './limits.ts'

/** The contents of identity.json. */
export interface ProbeHeader {
  identity: ProbeIdentity
  /** The rendezvous IDs of the run that the process belongs to now, and of the first run of its job. */
  meeting: string
  job: string
  /** The process has been in no run before this one. */
  isFirstRun: boolean
  /** Its parent process and rendezvous port. */
  starter: string
  procStart: number
  /** Its PID means the same here. */
  isPidOurs: boolean
  counters: string[]
}

/** The directories of all probes in `shm`, whatever their job. */
export function listProbes(shm: string): string[] {
  try {
    const names = readdirSync(shm).filter((name) => /^[0-9a-f]{32}\.probe$/.test(name))
    return names.length === 0 || whyNotOurs(shm) !== null ? [] : names.map((name) => join(shm, name))
  } catch {
    return []
  }
}

export const identityPath = (directory: string): string => join(directory, 'identity.json')

/** @throws Error if the file is missing, damaged or of another version. */
export function readHeader(directory: string): ProbeHeader {
  const text = readOwn(identityPath(directory), IDENTITY_BYTES_MAX).toString()
  const file = probeFileSchema.parse(JSON.parse(text))
  const { meeting, procStart, pidns, counters } = file
  const present = Object.fromEntries(Object.entries(file).filter(([, value]) => value !== null))
  const identity = probeIdentitySchema.parse({
    ...present,
    id: present['instance'],
    host: present['node'],
    role: present['role'] ?? DEFAULT_ROLE,
    pool: present['pool'] === true ? true : undefined,
    // Not the restart count: torchrun raises it only on the node that saw the failure.
    start: JSON.stringify([meeting, present['masterPort']]),
  })
  const isPidOurs = file.bootId === bootId() && (pidns === 0 || pidns === pidNamespace())
  const job = file.job ?? meeting
  const starter = JSON.stringify([present['parentPid'], present['masterPort']])
  const place = { meeting, job, starter, isFirstRun: present['isFirstRun'] === true }
  return { identity, ...place, procStart, isPidOurs, counters: counters.slice(0, COUNTERS_MAX) }
}

export const isInFirstRun = ({ meeting, job }: ProbeHeader): boolean =>
  meeting === job || meeting === peerMeeting(job)

/** Different ranks of one launch. */
export const areSiblings = (a: ProbeHeader, b: ProbeHeader): boolean =>
  a.job === b.job &&
  a.starter === b.starter &&
  a.identity.rank !== b.identity.rank &&
  (['host', 'role', 'worldSize'] as const).every((field) => a.identity[field] === b.identity[field])

/** `pid`: as this process sees it, or null. `alive` is null if there is no way to tell. */
export interface Presence {
  alive: boolean | null
  pid: number | null
}

/** @param stat That of the process, if the caller has just read it. */
export function presenceOf(directory: string, header: ProbeHeader, stat?: ProcStat | null): Presence {
  const { identity, procStart, isPidOurs } = header
  if (isPidOurs) {
    const alive = isRunning(identity.pid, procStart, stat)
    return { alive, pid: alive ? identity.pid : null }
  }
  // The kernel translates the PID of a lock's holder into our namespace.
  const holder = native.lockHolder(join(directory, 'lock'))
  return { alive: holder === -1 ? null : holder !== 0, pid: holder > 0 ? holder : null }
}

export function removeProbe(directory: string): void {
  try {
    rmSync(directory, { recursive: true, force: true })
  } catch {
    // The process is still writing. A later agent removes the directory.
  }
}
