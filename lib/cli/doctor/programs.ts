/** Programs that a training job may need: launchers with their versions. */
import { execFile } from 'node:child_process'
import { existsSync, openSync, readSync, closeSync, realpathSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { PROGRAM_ANSWER_MS } from '../limits.ts'
import { LAUNCHER_NAMES, type Facts } from '../../rank/index.ts'
import type { Finding } from '../../backend/index.ts'

export interface Program {
  name: string
  path: string
  /** As the program gives it; null when it says nothing. */
  version: string | null
}

/** In the order in which they are shown. Of those that are Python scripts, their packages are asked. */
const LAUNCHERS: readonly { name: string; distribution?: string }[] = [
  { name: 'torchrun', distribution: 'torch' }, { name: 'accelerate', distribution: 'accelerate' },
  { name: 'deepspeed', distribution: 'deepspeed' }, { name: 'horovodrun', distribution: 'horovod' },
  { name: 'mpirun' }, { name: 'mpiexec' }, { name: 'mpirun.openmpi' }, { name: 'mpirun.mpich' },
  { name: 'srun' }, { name: 'jsrun' }, { name: 'flux' },
]

/** Launchers on PATH; one that has several names is named once. */
export async function findLaunchers(env: NodeJS.ProcessEnv): Promise<Program[]> {
  const seen = new Set<string>()
  const found = LAUNCHERS.flatMap(({ name, distribution }) => {
    const path = onPath(name, env)
    if (path === null || seen.has(realpathSync(path))) return []
    seen.add(realpathSync(path))
    return [{ name, path, distribution }]
  })
  return Promise.all(found.map(async ({ name, path, distribution }) => {
    const version = distribution === undefined ? versionIn(await answer(path, ['--version'], env))
      : await distributionVersion(path, distribution, env)
    return { name, path, version }
  }))
}

export function launcherFindings(launchers: readonly Program[]): Finding[] {
  return launchers.filter(({ version }) => version === null).map(({ name, path }) => {
    const what = `${name} (${path}) did not report its version and may not work here`
    return { level: 'info', what, remedy: `if you plan to use it, check the output of: ${name} --version` }
  })
}

/** The nearest launcher above us. */
export function launchedBy({ ancestors }: Facts): { name: string; pid: number } | null {
  const found = ancestors.find(({ name }) => LAUNCHER_NAMES.has(name))
  return found === undefined ? null : { name: found.name, pid: found.pid }
}

/** `mpirun (Open MPI) 4.1.4`, `slurm-wlm 22.05.8`, and for MPICH a line among its build details. */
function versionIn(text: string): string | null {
  const hydra = /HYDRA build details:\s+Version:\s+(\S+)/.exec(text)
  if (hydra !== null) return `MPICH ${hydra[1]}`
  const line = /^.*\d+\.\d+.*$/m.exec(text)?.[0].trim() ?? null
  return line === null ? null : line.replace(/^\S+ \((.+)\)/, '$1')
}

/** torchrun itself would import torch to say so, which takes seconds. */
async function distributionVersion(
  script: string, distribution: string, env: NodeJS.ProcessEnv,
): Promise<string | null> {
  const python = interpreterOf(script) ?? 'python3'
  const code = `import importlib.metadata as m; print(m.version('${distribution}'))`
  const version = (await answer(python, ['-c', code], env)).trim()
  return /^\d\S*$/.test(version) ? version : null
}

function interpreterOf(script: string): string | null {
  const head = Buffer.alloc(256)
  try {
    const fd = openSync(script, 'r')
    readSync(fd, head)
    closeSync(fd)
  } catch {
    return null
  }
  const path = /^#!(\S+)/.exec(head.toString('latin1'))?.[1] ?? ''
  return /python[\d.]*t?$/.test(path) && existsSync(path) ? path : null
}

/** What it prints, '' when it fails or prints nothing in time. */
export function answer(
  path: string, args: readonly string[], env: NodeJS.ProcessEnv, timeout = PROGRAM_ANSWER_MS,
): Promise<string> {
  return new Promise((resolve) => {
    const options = { env, timeout, killSignal: 'SIGKILL', maxBuffer: 2 ** 20 } as const
    try {
      execFile(path, args, options, (error, stdout, stderr) =>
        resolve(error !== null ? '' : stdout.trim() === '' ? stderr : stdout))
    } catch {
      resolve('')
    }
  })
}

export const pythonOnPath = (env: NodeJS.ProcessEnv): string | null =>
  onPath('python3', env) ?? onPath('python', env)

export function onPath(name: string, env: NodeJS.ProcessEnv): string | null {
  const places = (env['PATH'] ?? '').split(delimiter).map((dir) => join(dir || '.', name))
  return places.find((path) => existsSync(path)) ?? null
}
