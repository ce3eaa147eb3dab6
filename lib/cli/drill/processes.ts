/** The processes of one drill: ours have its directory in their command line. */
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { listProcesses } from '../../base/platform.ts'

export type Kind = 'worker' | 'agent' | 'aggregator' | 'supervisor'

const COMMANDS: Readonly<Record<string, Kind>> = {
  agent: 'agent', aggregator: 'aggregator', run: 'supervisor',
}

export interface Found { pid: number; kind: Kind }

/** Live processes that work for the drill in `root`. */
export function processesOf(root: string): Found[] {
  return listProcesses().flatMap((one) => {
    const argv = one.argv()
    const kind = argv.some((word) => word.includes(root)) ? kindOf(argv) : null
    return kind === null ? [] : [{ pid: one.pid, kind }]
  })
}

/** Pid of the life of a rank that has logged, if it was not replaced yet. */
export function lifeOf(root: string, rank: number): number | null {
  try {
    return Number(readFileSync(join(root, `life.${rank}`), 'utf8')) || null
  } catch {
    return null
  }
}

/** The program, then the script, without options of Node between them. */
function kindOf(argv: readonly string[]): Kind | null {
  const [script = '', command = ''] = argv.slice(1).filter((word) => !word.startsWith('-'))
  if (/^trainer\.(js|py)$/.test(basename(script))) return 'worker'
  return basename(script) === 'main.js' ? COMMANDS[command] ?? null : null
}
