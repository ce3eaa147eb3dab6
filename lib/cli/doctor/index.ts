/** What `doctor` finds out, by subject. What it makes to find out, it removes again. */
import type { BackendCheck, Finding } from '../../backend/index.ts'
import { checkBackends } from '../../backend/open.ts'
import { bucketUrlOf, isBucketDir } from '../../base/bucket-dir.ts'
import { findSetting } from '../../config/find.ts'
import { shmDir } from '../../journal/index.ts'
import { readFacts } from '../../logger/facts.ts'
import { lockDirsOf } from '../../lock/meeting.ts'
import { installation, type Installation } from '../../base/installation.ts'
import { native } from '../../base/native.ts'
import { VERSION } from '../../base/package.ts'
import { hostName } from '../../base/platform.ts'
import {
  headCandidates, identify, meetingId, type Claim, type HeadCandidates, type Identity, isAlone, NODE_LEVEL,
  type Meeting, unexplainedConflicts,
} from '../../rank/index.ts'
import { commandSources, configProblems } from '../options/sources.ts'
import { bucketFindings } from './bucket.ts'
import type { HeadFacts, HeadOptions } from './head.ts'
import { askLockServers, findLocks, type LockServer } from './locks.ts'
import { logoutFindings } from './logout.ts'
import { libraryFindings, limitFindings, machineFindings, readLimits, type Limits } from './machine.ts'
import {
  lockFindings, look, placeFindings, storeFindings, waitingFindings, type Place,
} from './places.ts'
import { findLaunchers, launchedBy, launcherFindings, type Program } from './programs.ts'
import { findPython, pythonFindings, type Python } from './python.ts'
import { slurmFindings } from './slurm.ts'
import { checkTorch, torchFindings, type TorchChecks } from './torch.ts'

/** `doctor --json`. */
export interface Diagnosis {
  rank: number
  worldSize: number
  localRank: number
  localWorldSize: number | null
  nodeRank: number | null
  node: string
  source: string
  variables: Record<string, string>
  conflicts: Claim[]
  rejected: Identity['rejected']
  meeting: string
  meetingFrom: string
  /** The launcher above this process. */
  launchedBy: { name: string; pid: number } | null
  /** Those on PATH. */
  launchers: Program[]
  python: Python | null
  /** Null without PyTorch, or with diagnosis turned off. */
  torch: TorchChecks | null
  head: HeadFacts
  native: 'addon' | 'twin'
  places: Place[]
  /** Only if the runs are in a bucket. */
  bucket?: { url: string; isUsable: boolean }
  /** Those that are set. */
  lockServers: LockServer[]
  limits: Limits
  versions: { rankzero: string; node: string }
  /** Of this command. */
  installed: Pick<Installation, 'by' | 'path'>
  /** Of those that were asked for. */
  backends: BackendCheck[]
  findings: Finding[]
}

/** It shows no variables but those of the rank. */
export async function diagnose(
  dir: string, env: NodeJS.ProcessEnv, names: readonly string[] = [],
): Promise<Diagnosis> {
  const facts = readFacts()
  const identity = identify(env, facts)
  const meeting = meetingId(env, facts, identity)
  const lockDirs = lockDirsOf(findSetting('lockDir', commandSources()))
  const locks = await findLocks(lockDirs, meeting.meeting)
  const places = [
    look('journals', shmDir(env)), look('runs', dir),
    look('locks', locks.dir),
  ]
  const limits = readLimits()
  const above = launchedBy(facts)
  const named = headCandidates(env, identity)
  const addsClient = findSetting('pythonPath', commandSources()).value
  const libraries = await libraryFindings()
  const isDiagnosing = findSetting('diagnosis', commandSources()).value
  const [launchers, python, head, backends, servers, torch, ofSlurm] = await Promise.all([
    findLaunchers(env), findPython(env, addsClient),
    askForHead(named, { meeting: meeting.meeting, dir, lockDirs }), checkBackends(names, commandSources()),
    askLockServers(commandSources()), isDiagnosing ? checkTorch(env) : null, slurmFindings(env),
  ])
  const { rank, worldSize, localRank, localWorldSize, nodeRank, source, conflicts, rejected } = identity
  const ofBucket = await bucketFindings(dir)
  const findings: Finding[] = [
    ...configProblems().map(({ message: what, remedy }) => ({ level: 'error' as const, what, remedy })),
    ...identityFindings(identity, env, meeting, above),
    ...placeFindings(places, localWorldSize ?? worldSize), ...lockFindings(places),
    ...logoutFindings(shmDir(env)),
    ...locks.findings, ...servers.findings, ...machineFindings(env), ...libraries,
    ...limitFindings(limits, named.head !== undefined || named.candidates !== undefined),
    ...head.findings, ...backends.flatMap(({ findings }) => findings),
    ...launcherFindings(launchers), ...ofSlurm,
    ...pythonFindings(python), ...torchFindings(torch, isDiagnosing),
    ...waitingFindings(dir, env), ...storeFindings(dir), ...ofBucket,
  ]
  const order = ['error', 'warning', 'info']
  const { by, path } = installation()
  return {
    rank, worldSize, localRank, localWorldSize, nodeRank, node: hostName(), source,
    variables: Object.fromEntries(identity.variables.map((name) => [name, env[name] ?? ''])),
    conflicts, rejected, meeting: meeting.meeting, meetingFrom: meeting.from,
    launchedBy: above, launchers, python, torch, head: head.facts, native: native.kind, places,
    ...isBucketDir(dir) && { bucket: { url: bucketUrlOf(dir), isUsable: ofBucket.length === 0 } },
    lockServers: servers.lockServers, limits,
    versions: { rankzero: VERSION, node: process.versions.node }, installed: { by, path }, backends,
    findings: findings.sort((a, b) => order.indexOf(a.level) - order.indexOf(b.level)),
  }
}

/** Loaded here, as zeromq may not load, which is a finding of its own. */
async function askForHead(
  named: HeadCandidates, options: Omit<HeadOptions, 'secretFile'>,
): Promise<{ facts: HeadFacts; findings: Finding[] }> {
  const secretFile = findSetting('secretFile', commandSources()).value
  const { head: explicit = null, candidates = [] } = named
  try {
    const { findHead, headFindings } = await import('./head.ts')
    const facts = await findHead(named, { ...options, secretFile })
    return { facts, findings: headFindings(facts, secretFile !== null) }
  } catch {
    return { facts: { explicit, candidates, asked: [] }, findings: [] }
  }
}

// Who a process here would be: which source decided, and which disagree.

function identityFindings(
  identity: Identity, env: NodeJS.ProcessEnv, meeting: Meeting, above: { name: string; pid: number } | null,
): Finding[] {
  const { rank, worldSize, source } = identity
  const explicit = 'if that is wrong, pass rank and worldSize to init()'
  const found: Finding[] = unexplainedConflicts(env, identity).map((other) => ({
    level: 'warning', remedy: `${source} takes precedence; ${explicit}`,
    what: `${other.source} (${other.variables.join(', ')}) reports rank ${other.rank} of ${other.worldSize}, `
      + `but ${source} reports rank ${rank} of ${worldSize}`,
  }))
  for (const other of identity.rejected) {
    found.push({ level: 'info', what: `${other.source} is ignored: ${other.why}`, remedy: explicit })
  }
  const nodeLevel = NODE_LEVEL.filter((name) => env[name] !== undefined)
  if (nodeLevel.length > 0 && source === 'single') {
    const what = `${nodeLevel.join(', ')} count nodes or pods, not processes`
    const remedy = 'start the processes of each node with a launcher that assigns ranks (torchrun, --nproc)'
    found.push({ level: 'info', what, remedy })
  }
  if (above !== null && source === 'single') {
    const what = `${above.name} (pid ${above.pid}) started this process, but did not assign it a rank`
    const remedy = 'in the launcher command, replace your program with "rankzero doctor"'
    found.push({ level: 'info', what, remedy })
  }
  if (isAlone(meeting, identity)) {
    found.push({
      level: 'warning',
      what: `rank ${rank} of ${worldSize}, but the ranks share no rendezvous ID: each logs to a separate run`,
      remedy: 'prefix the launch command with "rankzero run --", or set MASTER_ADDR and MASTER_PORT',
    })
  }
  return found
}
