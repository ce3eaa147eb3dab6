/**
 * What a process knows about itself besides its environment: read once at init(), from /proc where there is
 * one.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { procFile, statOf } from '../base/platform.ts'
import { bootId, networkNamespace, pidNamespace, procStart } from '../journal/index.ts'
import type { Env, Facts, ProcessFact } from '../rank/index.ts'
import { readStatusAside } from './status-file.ts'

/** More ancestors than any launcher stacks up; ends a loop that a racing /proc could show. */
const ANCESTORS_MAX = 64

export function readFacts(): Facts {
  const above = ancestors()
  return {
    pid: process.pid,
    procStart: procStart(process.pid),
    bootId: bootId(),
    uid: process.getuid?.() ?? 0,
    ancestors: above,
    pidns: pidNamespace(),
    netns: networkNamespace(),
    ...pbsNodes(process.env),
    ...rendezvousPort(process.env, above),
  }
}

const ENDPOINT = /\0--rdzv[-_]endpoint[=\0]([^\0]*)/
const MASTER_PORT = /\0--master[-_]port[=\0](\d+)/
/** Those of the c10d and the static rendezvous. */
const DEFAULT_PORTS = ['29400', '29500']

/** Ranks get another `MASTER_PORT` at each restart, so only torchrun's options name a lasting one. */
function rendezvousPort(env: Env, above: readonly ProcessFact[]): Pick<Facts, 'rendezvousPort'> {
  if ((env.TORCHELASTIC_MAX_RESTARTS ?? '0') === '0') return {}
  const commands = above.map(({ pid }) => procFile(`${pid}/cmdline`)).join('\n')
  const endpoint = ENDPOINT.exec(commands)?.[1] ?? env.PET_RDZV_ENDPOINT
  const master = MASTER_PORT.exec(commands)?.[1] ?? env.PET_MASTER_PORT
  const port = endpoint ? /:(\d+)$/.exec(endpoint)?.[1] : master
  return port === undefined || DEFAULT_PORTS.includes(port) ? {} : { rendezvousPort: port }
}

function pbsNodes({ PALS_APID, PMI_SIZE, PBS_NODEFILE }: Env): Pick<Facts, 'pbsNodes'> {
  if (PALS_APID === undefined || PMI_SIZE !== undefined || !PBS_NODEFILE) return {}
  try {
    return { pbsNodes: new Set(readFileSync(PBS_NODEFILE, 'utf8').match(/\S+/g)).size }
  } catch {
    return {} // init() reports that the size is unknown.
  }
}

/** Nearest first, up to and without pid 0. Without /proc: the parent alone. */
function ancestors(): ProcessFact[] {
  const found: ProcessFact[] = []
  for (let pid = process.ppid; pid > 0 && found.length < ANCESTORS_MAX;) {
    const stat = statOf(pid)
    found.push({ pid, start: stat?.start ?? procStart(pid), name: stat?.name ?? '' })
    pid = stat?.parent ?? 0
  }
  return found
}

/**
 * Whether the supervisor that RANKZERO_SUPERVISOR names (`<pid>:<start time>:<boot id>`) lives on this node.
 */
export function isSupervised(env: Env): boolean {
  const [pid, start, boot] = (env.RANKZERO_SUPERVISOR ?? '').split(':')
  if (!pid || !start || boot !== bootId()) return false
  return Number(start) > 0 && procStart(Number(pid)) === Number(start)
}

/** A rank is told to one process, not to all below it. */
const OF_ONE_PROCESS = /^RANKZERO_(RANK|WORLD_SIZE|(LOCAL|NODE)_\w+|PARENT_PID|OWNER)$/

/**
 * `env`, and what is not in it of the variables of the supervisor above us, where they did not reach us: a
 * cluster that stands already, or `env -i`, starts workers with an environment of their own. The one with
 * which a process began is in /proc, for its own user to read.
 */
export function withSupervisorAbove(env: NodeJS.ProcessEnv, facts: Facts): NodeJS.ProcessEnv {
  if (env.RANKZERO_SUPERVISOR || env.RANKZERO_MEETING || env.RANKZERO_RUN) return env
  for (const { pid } of facts.ancestors) {
    const entries = procFile(`${pid}/environ`).split('\0')
    const theirs = Object.fromEntries(entries.filter((one) => one.startsWith('RANKZERO_')).map((entry) => {
      const at = entry.indexOf('=')
      return [entry.slice(0, at), entry.slice(at + 1)]
    }))
    if (!isSupervised(theirs)) continue
    const told = Object.entries(theirs).filter(([name]) => !OF_ONE_PROCESS.test(name))
    return { ...Object.fromEntries(told), ...env }
  }
  return env
}

const RUN_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/
/** What a supervisor tells its children of its run: void together. */
const OF_A_RUN = ['RANKZERO_RUN', 'RANKZERO_MEETING', 'RANKZERO_SUPERVISOR', 'RANKZERO_HEAD'] as const

/** A RANKZERO_RUN that leaked in from a shell or an earlier job must not bring its run back to life. */
export function withoutEndedRun(
  env: NodeJS.ProcessEnv, dir: string, say: (line: string) => void,
): NodeJS.ProcessEnv {
  const run = env.RANKZERO_RUN
  // A run whose supervisor lives has not ended, and its directory need not be asked.
  if (!run || (RUN_ID.test(run) && isSupervised(env))) return env
  const why = !RUN_ID.test(run) ? 'that is not a valid run ID'
    : hasEnded(join(dir, run)) ? 'that run has ended' : null
  if (why === null) return env
  say(`RANKZERO_RUN is '${run.slice(0, 128)}', but ${why}. `
    + 'Ignoring it and starting a new run; unset RANKZERO_RUN to avoid this warning.')
  const rest = { ...env }
  for (const name of OF_A_RUN) delete rest[name]
  return rest
}

/** False when that cannot be told. */
function hasEnded(dir: string): boolean {
  try {
    return readStatusAside(dir)?.state === 'ended'
  } catch {
    return false
  }
}

/** '' when it cannot be read. */
export function contentOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
