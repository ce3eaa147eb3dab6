/** Finds the interpreters that may have the user's client of a tracker. */
import { statSync, type Stats } from 'node:fs'
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path'
import { installation } from '../../base/installation.ts'
import type { Provenance } from '../../record/provenance.ts'

const PYTHON = /^python[\d.]*t?$/

/** The program of a command line as a shell would show it. */
function programOf(command = ''): string {
  const [, quoted, bare] = /^(?:'([^']*)'|(\S+))/.exec(command) ?? []
  return quoted ?? bare ?? ''
}

/** Whether the job has shown its Python, or that it has none. */
export const isJobKnown = ({ command, python, node }: Provenance): boolean =>
  PYTHON.test(basename(programOf(command))) || (python ?? node) !== undefined

/** Existing interpreters, best first: the job's, those on PATH, and the one that installed the wheel. */
export function pythonsOf(job: Provenance, env: NodeJS.ProcessEnv): string[] {
  const folders = (env['PATH'] ?? '').split(delimiter).filter((folder) => isAbsolute(folder))
  const onPath = (name: string): string[] =>
    folders
      .map((folder) => join(folder, name))
      .filter(isExecutable)
      .slice(0, 1)
  const ofJob = [job.command, job.launch].map(programOf).flatMap((program) => {
    const isPython = PYTHON.test(basename(program))
    if (!program.includes('/')) return isPython ? onPath(program) : []
    const path = resolve(job.directory ?? '/', program)
    // A launcher such as torchrun is installed next to its Python.
    const python = isPython ? path : join(dirname(path), 'python3')
    return isTrusted(python) ? [python] : []
  })
  const { by, path } = installation()
  // <prefix>/lib/python3.X/site-packages/rankzero_command
  const ofWheel = by === 'pip' ? [resolve(path, '../../../bin/python3')] : []
  const all = [...ofJob, ...onPath('python3'), ...onPath('python'), ...ofWheel]
  const found = all.filter(isExecutable)
  return found.filter((one, at) => found.findIndex((other) => isSame(one, other)) === at)
}

/**
 * The run may be somebody else's, and must not choose a program that gets this user's credentials. A virtual
 * environment links to the system's Python and loads its own packages, so its folders count too.
 */
const isTrusted = (python: string): boolean =>
  [python, dirname(python), dirname(dirname(python))].every((path) =>
    [0, process.getuid?.()].includes(statOf(path)?.uid ?? -1),
  )

/** `python` and `python3` of one environment. Environments link to one binary, so the folder counts too. */
const isSame = (a: string, b: string): boolean =>
  dirname(a) === dirname(b) && statOf(a)?.ino === statOf(b)?.ino

function isExecutable(path: string): boolean {
  const stat = statOf(path)
  return stat?.isFile() === true && (stat.mode & 0o111) !== 0
}

function statOf(path: string): Stats | null {
  try {
    return statSync(path)
  } catch {
    return null
  }
}
