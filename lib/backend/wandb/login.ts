import { accessSync, constants, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, delimiter, dirname, join, resolve } from 'node:path'
import type { Key } from '../../config/keys.ts'
import type { Answer, Failure } from '../../http/core-answer.ts'
import type { Connect } from '../../http/index.ts'
import { WANDB_CHECK_MS } from './limits.ts'
import type { Provenance } from '../../record/provenance.ts'

/** What `wandb sync` needs to be let in. */
export interface WandbAccess {
  /** Empty: none was given; `wandb login` may have left one. */
  key: Key
  /** Null: W&B's own. */
  server: string | null
  connect: Connect
}

/** Where W&B's package brings runs to, if nobody says otherwise. */
export const SERVER = 'https://api.wandb.ai'

/** W&B's program: on PATH, or beside the Python that the job was started with; null: it is not there. */
export function programOf({ command = '', directory = '/' }: Provenance): string | null {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '')
  const [python = ''] = command.split(' ')
  if (python.includes('/') && basename(python).startsWith('python')) {
    folders.push(dirname(resolve(directory, python)))
  }
  return folders.map((folder) => join(folder, 'wandb')).find(isProgram) ?? null
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}

/**
 * Whether anybody answers there, whatever it is. W&B's program tries again and again, and says nothing of it.
 */
export async function reach({ server, connect }: WandbAccess): Promise<Answer | Failure> {
  const client = connect({ server: (server ?? SERVER).replace(/\/+$/, '') })
  try {
    return await client.call({ method: 'GET', path: '/' }, AbortSignal.timeout(WANDB_CHECK_MS))
  } finally {
    client.close()
  }
}

/**
 * By a key, or by `wandb login`, which keeps it in the file that curl reads, too; and nobody has told W&B's
 * package to call no server.
 */
export function isLoggedIn({ key, server }: WandbAccess): boolean {
  if (['offline', 'dryrun', 'disabled'].includes(process.env['WANDB_MODE'] ?? '')) return false
  if ('value' in key && key.value !== '') return true
  const host = new URL(server ?? SERVER).hostname.replaceAll('.', '\\.')
  const files = [process.env['NETRC'], join(homedir(), '.netrc'), join(homedir(), '_netrc')]
  const entry = new RegExp(`^\\s*machine\\s+${host}\\s`, 'm')
  return files.some((path) => {
    try {
      return path !== undefined && entry.test(readFileSync(path, 'utf8'))
    } catch {
      return false
    }
  })
}
