/**
 * What COMMAND is, read from its words: which launcher, on how many nodes, where they meet. Pure; COMMAND
 * itself is never rewritten.
 *
 * In: COMMAND's words, the environment (torchrun reads its options from PET_* too). Out: facts, or null.
 */
import type { Env } from '../rank/index.ts'
import { shellCommands, UNKNOWN, type ShellCommand } from './core-shell.ts'

/** May stand before the launcher's own name. */
const BEFORE = new Set([
  'env', 'nice', 'ionice', 'nohup', 'numactl', 'taskset', 'timeout', 'time', 'stdbuf', 'setsid', 'chrt',
])
const LAUNCHERS = new Set([
  'torchrun', 'accelerate', 'deepspeed', 'composer', 'horovodrun', 'mpirun', 'mpiexec', 'orterun', 'prterun',
  'prun', 'srun', 'jsrun', 'aprun', 'flux', 'palsrun',
])
const MPI = new Set(['mpirun', 'mpiexec', 'orterun', 'prterun'])
/** They place ranks on nodes that a batch system gives them. */
const OF_BATCH = new Set(['srun', 'jsrun', 'aprun', 'flux', 'palsrun', 'prun'])
const PROGRAMS = new Set(['node', 'bash', 'sh', 'julia', 'java', 'Rscript', 'rankzero'])
const TORCH_MODULES = new Set(['torch.distributed.run', 'torch.distributed.launch'])

export interface LauncherCall {
  /** `torchrun` for its modules too; `mpirun.openmpi` counts as `mpirun`. */
  name: string
  /** Its arguments, and what follows them. */
  args: readonly string[]
}

/** The launcher that COMMAND calls directly; null for a script, whatever that may call. */
export function launcherOf(words: readonly string[]): LauncherCall | null {
  let at = 0
  // Words of a wrapper cannot be told from its command for sure; a launcher's name behind one is enough.
  if (BEFORE.has(base(words[0]))) at = words.findIndex((word) => isPython(word) || nameOf(word) !== null)
  const first = words[at]
  if (at < 0 || first === undefined) return null
  const name = nameOf(first)
  if (name !== null) return { name, args: words.slice(at + 1) }
  if (!isPython(first)) return null
  const rest = words.slice(at + 1)
  const script = rest.findIndex((word) => !/^-[bBdEiIOqsSuvx]+$/.test(word))
  if (rest[script] === '-m' && TORCH_MODULES.has(rest[script + 1] ?? '')) {
    return { name: 'torchrun', args: rest.slice(script + 2) }
  }
  const called = nameOf(rest[script] ?? '')
  return called === null ? null : { name: called, args: rest.slice(script + 1) }
}

const base = (word = ''): string => word.slice(word.lastIndexOf('/') + 1)
const isPython = (word: string): boolean => /^python[\d.]*t?$/.test(base(word))

function nameOf(word: string): string | null {
  const name = base(word).replace(/\.(openmpi|mpich|hydra|intel)$/, '')
  return LAUNCHERS.has(name) ? name : null
}

/** torchrun on several nodes, one on each. */
export interface TorchNodes {
  /** The smallest number of nodes that it goes on with. */
  nodes: number
  /** Null for `none`. */
  runId: string | null
  /** Where its agents meet; null: at a server that is none of the nodes. */
  endpoint: { host: string; port: string } | null
  /** This node's number, where it is given. */
  nodeRank: number | null
}

const FLAGS = new Set([
  'standalone', 'no-python', 'm', 'module', 'run-path', 'use-env', 'virtual-local-rank', 'h', 'help',
])
/** Its rendezvous is in one of the nodes, the one that the endpoint names. */
const OWN_BACKENDS = new Set(['static', 'c10d'])

/** Null: torchrun on this node alone. */
export function torchNodes(args: readonly string[], env: Env): TorchNodes | null {
  const given = torchOptions(args)
  const option = (name: string): string | undefined =>
    given.get(name) ?? (env[`PET_${name.toUpperCase().replaceAll('-', '_')}`] || undefined)
  const standalone = option('standalone')
  if (standalone !== undefined && standalone !== '0') return null
  const [min = '', max = min] = (option('nnodes') ?? '1').split(':')
  if (!/^\d{1,6}$/.test(min) || !/^\d{1,6}$/.test(max) || Number(max) < 2) return null
  const backend = option('rdzv-backend') ?? 'static'
  const own = option('rdzv-endpoint')
  const [host, port] = own !== undefined ? hostAndPort(own, '29400')
    : [option('master-addr') ?? '127.0.0.1', option('master-port') ?? '29500']
  const runId = option('rdzv-id') ?? 'none'
  const nodeRank = /^\d{1,6}$/.test(option('node-rank') ?? '') ? Number(option('node-rank')) : null
  const isHost = /(?:^|,)\s*is_host\s*=\s*(\w+)/.exec(option('rdzv-conf') ?? '')?.[1]
  const told = isHost === undefined ? null : /^(1|t|true|y|yes)$/i.test(isHost) ? 0 : 1
  return {
    nodes: Math.max(1, Number(min)), runId: runId === 'none' ? null : runId,
    endpoint: OWN_BACKENDS.has(backend) ? { host, port } : null,
    nodeRank: backend === 'static' ? nodeRank : told,
  }
}

/** Whether COMMAND calls a launcher, directly or as torchrun inside `bash -c`. */
export const callsLauncher = (command: readonly string[], env: Env): boolean =>
  launcherOf(command) !== null || torchrunsInShell(command, env).length > 0

const torchrunsInShell = (command: readonly string[], env: Env): ShellCommand[] =>
  shellCommands(command, env, (words) => launcherOf(words)?.name === 'torchrun')

/**
 * The multi-node torchrun that COMMAND calls, directly or inside `bash -c`. If the call cannot be read, as in
 * a script file, and `byEnv` is set, the PET_* variables that Kubeflow sets for torchrun decide alone.
 */
export function torchNodesOf(command: readonly string[], env: Env, byEnv: boolean): TorchNodes | null {
  const call = launcherOf(command)
  if (call?.name === 'torchrun') return torchNodes(call.args, env)
  if (startsRemote(call)) return null
  // Several calls may be several nodes on this host, which need no other supervisor.
  const [only, ...others] = call === null ? torchrunsInShell(command, env) : []
  if (only !== undefined && others.length === 0) {
    const { args } = launcherOf(only.words)!
    const nodes = torchNodes(args, only.env)
    const rendezvous = nodes === null ? [torchOptions(args).get('nnodes')]
      : [nodes.runId, nodes.endpoint?.host, nodes.endpoint?.port]
    if (!rendezvous.some((part) => part?.includes(UNKNOWN))) return nodes
  }
  return byEnv && (env.PET_MASTER_ADDR || env.PET_RDZV_ENDPOINT) ? torchNodes([], env) : null
}

/** Options before the script, `--nnodes=2`, `--nnodes 2` and `--rdzv_id x` alike; the last one counts. */
function torchOptions(args: readonly string[]): Map<string, string> {
  const found = new Map<string, string>()
  for (let i = 0; i < args.length; i++) {
    const match = /^--?([A-Za-z][\w-]*)(?:=(.*))?$/s.exec(args[i]!)
    if (match === null) break
    const name = match[1]!.replaceAll('_', '-')
    if (match[2] !== undefined) found.set(name, match[2])
    else if (FLAGS.has(name)) found.set(name, '1')
    else found.set(name, args[++i] ?? '')
  }
  return found
}

function hostAndPort(text: string, port: string): [string, string] {
  const match = /^(?:\[([^\]]+)\]|([^:]*))(?::(\d+))?$/.exec(text)
  return match === null ? [text, port] : [match[1] ?? match[2] ?? '', match[3] ?? port]
}

const ALWAYS_NEEDED = ['RUN', 'MEETING', 'DIR', 'SECRET_FILE', 'HEAD'].map((name) => `RANKZERO_${name}`)
const NEEDED_IF_SET = ['RANKZERO_ATTACHED', 'RANKZERO_TAKE']

/**
 * One line for the user when COMMAND starts ranks on other hosts without our variables; null when it passes
 * them, or stays on this host. `inAllocation`: a batch system carries the environment. `needsPath`: `--take`
 * is on, and Python finds this installation's hooks only through PYTHONPATH.
 */
export function remoteHint(
  call: LauncherCall | null, inAllocation: boolean, env: Env = {}, needsPath = false,
): string | null {
  if (call === null) return null
  const names = [...ALWAYS_NEEDED, ...NEEDED_IF_SET.filter((name) => env[name])]
  if (call.name === 'srun' && valuesOf(call.args, ['--export']).some((list) => !/\bALL\b/.test(list))) {
    return 'srun --export without ALL drops PATH and the RANKZERO_* variables; use --export=ALL,NAME=VALUE'
  }
  if (call.name === 'deepspeed' && namesHosts(call.args)) {
    return 'deepspeed does not pass RANKZERO_* variables to other hosts; '
      + `add ${names.join(', ')} as NAME=VALUE to .deepspeed_env`
  }
  const passes = inAllocation || [...call.args, env.OMPI_MCA_mca_base_env_list ?? '']
    .some((word) => word.includes('PYTHONPATH'))
  if (!MPI.has(call.name) || !needsPath || passes || !namesHosts(call.args)) return null
  return 'Open MPI does not pass PYTHONPATH to other hosts, so --take works there only if pip has installed '
    + 'rankzero; otherwise add: -x PYTHONPATH'
}

/** One line for the user if `--nproc` starts several copies of a launcher; otherwise null. */
export function nprocHint(command: readonly string[], nproc: number | null, env: Env): string | null {
  if ((nproc ?? 1) === 1 || !callsLauncher(command, env)) return null
  const name = launcherOf(command)?.name ?? 'torchrun'
  return `--nproc starts ${name} ${nproc} times, and each copy starts its own ranks, so the training runs `
    + `${nproc} times. Remove --nproc, and let ${name} start the ranks`
}

/** Whether the launcher may start ranks on other hosts than this one. */
export function startsRemote(call: LauncherCall | null): boolean {
  return call !== null && (OF_BATCH.has(call.name) || (call.name !== 'torchrun' && namesHosts(call.args)))
}

/** A program's own words are not looked at, as far as its beginning can be told. */
function namesHosts(all: readonly string[]): boolean {
  const begins = (word: string): boolean =>
    isPython(word) || /\.(py|sh|js)$/.test(word) || PROGRAMS.has(base(word))
  const program = all.findIndex(begins)
  const args = program < 0 ? all : all.slice(0, program)
  const hosts = valuesOf(args, ['-H', '-host', '--host', '--hosts']).flatMap((list) => list.split(','))
  const far = hosts.some((host) => !/^(localhost|127\.[\d.]+|::1)(:\d+)?$/.test(host))
  const lists = ['-hostfile', '--hostfile', '-machinefile', '--machinefile', '-f', '--host-discovery-script']
  return far || valuesOf(args, lists).length > 0
}

function valuesOf(args: readonly string[], names: readonly string[]): string[] {
  return args.flatMap((word, i) => {
    const [name = '', value] = word.split('=', 2)
    return names.includes(name) ? [value ?? args[i + 1] ?? ''] : []
  })
}

/** Why a job that has succeeded without any logger may have recorded nothing, and the remedy. */
export const emptyRunHint = (env: Env): string => env.MLFLOW_TRACKING_URI?.startsWith('rankzero:')
  ? 'no process joined the run, so it has no metrics. If the script sets its own MLflow tracking URI, that '
    + 'overrides MLFLOW_TRACKING_URI: remove its call of mlflow.set_tracking_uri(), or pass it that variable'
  : 'no process joined the run, so it has no metrics. Call rankzero.init() in the script, or intercept '
    + 'its tracker with --take wandb, comet or tensorboard'
