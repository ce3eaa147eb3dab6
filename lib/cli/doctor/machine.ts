/** The machine: Node, the addon, libraries that are compiled for it, limits of the kernel. */
import { existsSync } from 'node:fs'
import { messageOf } from '../../base/errors.ts'
import { procFile, sysPath } from '../../base/platform.ts'
import { LISTEN_BACKLOG } from '../../wire/limits.ts'
import { OPEN_FILES_MIN, PROCESSES_MIN } from '../limits.ts'
import { installation } from '../../base/installation.ts'
import { native } from '../../base/native.ts'
import { cliOf } from '../../daemon/spawn.ts'
import type { Finding } from '../../backend/index.ts'

/** The wheel runs on this release, the newest that PyPI has as a stable package. */
const WHEEL_NODE = 24

export function machineFindings(env: NodeJS.ProcessEnv): Finding[] {
  const found: Finding[] = []
  if (Number.parseInt(process.versions.node) < WHEEL_NODE) {
    const what = `node ${process.versions.node} is too old for rankzero`
    found.push({ level: 'error', what, remedy: installation().node })
  }
  if (native.kind === 'twin') {
    const off = env['RANKZERO_NATIVE'] === '0'
    found.push({
      level: off ? 'info' : 'warning',
      what: (off ? 'RANKZERO_NATIVE=0' : 'the native addon does not load')
        + ': journals are plain files, and processes are monitored by PID',
      remedy: off ? 'unset it to use the addon' : installation().addon,
    })
  }
  try {
    if (cliOf(env) === null) throw new Error('the rankzero command was not found')
  } catch (error) {
    const what = `loggers cannot start an agent: ${messageOf(error)}`
    found.push({ level: 'error', what, remedy: 'set RANKZERO_CLI to the path of rankzero' })
  }
  return found
}

/** Compiled parts of others that may not fit this machine, each tried for real. */
export async function libraryFindings(): Promise<Finding[]> {
  const found: Finding[] = []
  try {
    await import('../../transport/index.ts')
  } catch (error) {
    const what = `zeromq does not load: ${messageOf(error)}`
    found.push({ level: 'error', what, remedy: installation().zeromq })
  }
  return found
}

/** Soft limits of this process and its user; null: none, or the system does not say. */
export interface Limits {
  openFiles: number | null
  /** Processes and threads of this user. */
  processes: number | null
  /** Memory that may be locked, bytes. */
  memlock: number | null
  /** Connections that may wait at a socket, of the whole machine. */
  somaxconn: number | null
}

export function readLimits(): Limits {
  const limits = procFile('self/limits')
  const of = (name: string): number | null => {
    const match = new RegExp(`^Max ${name}\\s+(\\d+)`, 'm').exec(limits)
    return match === null ? null : Number(match[1])
  }
  const somaxconn = Number.parseInt(procFile('sys/net/core/somaxconn'))
  return {
    openFiles: of('open files'), processes: of('processes'), memlock: of('locked memory'),
    somaxconn: Number.isNaN(somaxconn) ? null : somaxconn,
  }
}

/** `several`: the job may span several nodes. */
export function limitFindings(limits: Limits, several: boolean): Finding[] {
  const { openFiles, processes, memlock, somaxconn } = limits
  const found: Finding[] = []
  const warn = (what: string, remedy: string): void => void found.push({ level: 'warning', what, remedy })
  if (openFiles !== null && openFiles < OPEN_FILES_MIN) {
    warn(`the open file limit is ${openFiles}, too low for an aggregator with many nodes`, 'ulimit -n 4096')
  }
  if (processes !== null && processes < PROCESSES_MIN) {
    warn(`only ${processes} processes and threads are allowed; trainers with data loaders need more`,
      `ulimit -u ${4 * PROCESSES_MIN}`)
  }
  if (memlock !== null && existsSync(sysPath('class/infiniband'))) {
    warn(`the locked memory limit is ${memlock} bytes, but InfiniBand on this machine needs to pin buffers`,
      'ulimit -l unlimited (limits.conf, or docker run --ulimit memlock=-1)')
  }
  if (several && somaxconn !== null && somaxconn < LISTEN_BACKLOG) {
    warn(`the listen backlog is limited to ${somaxconn} connections; agents that start together must retry`,
      `sysctl net.core.somaxconn=${LISTEN_BACKLOG}`)
  }
  return found
}
