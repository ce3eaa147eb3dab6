/** Python, and which client of ours a trainer in it would import. */
import { existsSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { installation } from '../../base/installation.ts'
import { VERSION as FORMAT } from '../../journal/format.ts'
import { pythonDir } from '../../launch/command.ts'
import { VERSION } from '../../base/package.ts'
import type { Finding } from '../../backend/index.ts'
import { answer, pythonOnPath } from './programs.ts'

/** What `import rankzero` gives. */
export interface Client {
  path: string
  version: string
  /** Of the journals that it writes; null: it does not say. */
  format: number | null
  /** Why it does without the C writer; absent when it has it, or does not say. */
  whyPure?: string
}

export interface Python {
  path: string
  version: string
  /** Without our help; null: none. */
  client: Client | null
  /** Below `rankzero run`, which may add ours. */
  clientInRun: Client | null
}

const CODE = [
  'import sys', 'print(".".join(map(str, sys.version_info[:3])))',
  // A folder of runs, ./rankzero, can be imported too, but has no version.
  'try:', ' import rankzero', ' version = rankzero.__version__',
  ' print(rankzero.__file__)', ' print(version)',
  ' from rankzero._base import format', ' print(format.VERSION)',
  ' from rankzero._journal import native', ' print(native.WHY_PURE)',
  'except Exception:', ' pass',
].join('\n')

/** `adds`: `rankzero run` appends our client's directory to PYTHONPATH. */
export async function findPython(env: NodeJS.ProcessEnv, adds: boolean): Promise<Python | null> {
  const path = pythonOnPath(env)
  if (path === null) return null
  const own = adds ? pythonDir() : null
  const inRun = { ...env, PYTHONPATH: [env['PYTHONPATH'], own].filter(Boolean).join(delimiter) }
  const [alone, helped] = await Promise.all([ask(path, env), own === null ? null : ask(path, inRun)])
  if (alone === null) return null
  return { path, ...alone, clientInRun: (helped ?? alone).client }
}

async function ask(path: string, env: NodeJS.ProcessEnv): Promise<Pick<Python, 'version' | 'client'> | null> {
  // `-B`: looking at our client must leave no files beside it.
  const said = await answer(path, ['-B', '-c', CODE], env)
  const [version = '', file, own = '', format, whyPure] = said.trim().split('\n')
  if (!/^\d+\.\d+/.test(version)) return null
  if (file === undefined) return { version, client: null }
  const client = { path: file, version: own, format: format === undefined ? null : Number(format) }
  return { version, client: whyPure === undefined ? client : { ...client, whyPure } }
}

export function pythonFindings(python: Python | null): Finding[] {
  if (python === null) return []
  const { path, version, client, clientInRun } = python
  const [major = 0, minor = 0] = version.split('.').map(Number)
  const found: Finding[] = []
  if (major < 3 || (major === 3 && minor < 11)) {
    const what = `${path} is Python ${version}; the Python client needs 3.11 or later`
    found.push({ level: 'warning', what, remedy: 'put a newer python3 first on PATH' })
  }
  const install = installation().client(path)
  if (client === null) {
    const what = `import rankzero fails in ${path}`
    found.push(clientInRun === null ? { level: 'warning', what, remedy: install }
      : { level: 'info', what: `${what}, but works under rankzero run`, remedy: `to install it: ${install}` })
  }
  const whyPure = clientInRun?.whyPure ?? client?.whyPure
  if (whyPure !== undefined) found.push(withoutWriter(path, whyPure))
  const clients = client?.path === clientInRun?.path ? [client] : [client, clientInRun]
  return [...found, ...clients.flatMap((one) => one === null ? [] : differing(one, install))]
}

function withoutWriter(python: string, why: string): Finding {
  const what = `log() in ${python} uses the pure Python writer, a few microseconds slower per call: ${why}`
  const remedy = 'to get the C writer, use CPython under rankzero run and leave RANKZERO_NATIVE unset; '
    + `if its file is missing or does not load, ${installation().addon}`
  return { level: 'info', what, remedy }
}

/** pip installs it beside the client, which is served by this command then, whatever ours is. */
const COMMAND_OF_PIP = 'rankzero_command'

/** What the command can read decides whether it matters. */
function differing({ path, version, format }: Client, install: string): Finding[] {
  const own = VERSION
  const remedy = `use the same version everywhere: ${install}`
  const what = `Python has rankzero ${version} (${path}), but this command is ${own}`
  if (format !== null && format !== FORMAT && !existsSync(join(dirname(path), '..', COMMAND_OF_PIP))) {
    const why = `the client writes journal format ${format} and this command reads format ${FORMAT}`
    return [{ level: 'error', what: `${what}: ${why}, so its runs cannot be delivered`, remedy }]
  }
  if (version === own) return []
  return format === FORMAT ? [{ level: 'info', what: `${what}: the versions are compatible`, remedy }]
    : [{ level: 'warning', what, remedy }]
}
