import { accessSync, constants, existsSync } from 'node:fs'
import { basename, delimiter, dirname, join, resolve } from 'node:path'
import type { Key } from '../../config/keys.ts'
import type { Answer, Failure } from '../../http/core-answer.ts'
import type { Connect, HttpClient } from '../../http/index.ts'
import { WANDB_CHECK_MS } from './limits.ts'
import type { Provenance } from '../../record/provenance.ts'
import { EXTRA_HEADERS, extraHeadersOf, headerSecretsOf } from './core-headers.ts'
import { netrcKey, pathIn, storedSetting } from './stored.ts'

/** What rankzero and `wandb sync` need to be let in. */
export interface WandbAccess {
  /** Empty: none was given; `wandb login` may have left one. */
  key: Key
  /** Null: W&B's own. */
  server: string | null
  connect: Connect
  /** The user has asked for a new run in place of one that was deleted in W&B. */
  recreates?: boolean
}

/** Where W&B's package brings runs to, if nobody says otherwise. */
export const SERVER = 'https://api.wandb.ai'
/** The names of that server, under which older and newer versions of `wandb login` store its key. */
const CLOUD_HOSTS = ['api.forge.coreweave.com', 'api.wandb.ai']
export const TOKEN_FILE = 'WANDB_IDENTITY_TOKEN_FILE'
export const NO_PROGRAM = "the wandb command is not on PATH or beside the job's Python; run pip install wandb"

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

/** Why nothing is uploaded although nothing is wrong; '' if uploads are wanted. */
export function whyOffline(env: NodeJS.ProcessEnv): string {
  const mode = env['WANDB_MODE'] || storedSetting('mode', env)
  if (!['offline', 'dryrun', 'disabled'].includes(mode)) return ''
  return env['WANDB_MODE'] ? `WANDB_MODE is ${mode}` : `the wandb settings file has mode ${mode}`
}

/** Which variables of the wandb package are set in vain; '' if none. */
export function unsupportedText(env: NodeJS.ProcessEnv): string {
  const name = 'WANDB_INSECURE_DISABLE_SSL'
  return /^(|0|false)$/i.test(env[name] ?? '') ? '' : `live delivery ignores ${name}`
}

/** `key` is '' for an identity token, which only the wandb package can exchange for access. */
export type Login = { key: string } | { what: string; remedy: string }

/** In the order of the wandb package: API key, identity token file, netrc. */
export function loginOf({ key, server }: WandbAccess, env: NodeJS.ProcessEnv): Login {
  if ('why' in key) return { what: key.why, remedy: '' }
  if (extraHeadersOf(env) === null) {
    const what = `${EXTRA_HEADERS}, WANDB_USERNAME or WANDB_USER_EMAIL does not give valid HTTP headers`
    return { what, remedy: `set ${EXTRA_HEADERS} to a JSON object of strings, and use no line breaks` }
  }
  const token = env[TOKEN_FILE]
  if (token && key.value !== '') {
    return { what: `both an API key and ${TOKEN_FILE} are set`, remedy: 'unset one of them' }
  }
  if (token) {
    return existsSync(pathIn(env, token)) ? { key: '' }
      : { what: `${TOKEN_FILE} is ${token}, which does not exist`, remedy: 'correct the path' }
  }
  // As written in the URL: new URL() would drop a default port, and wandb does not.
  const hosts = server === null ? CLOUD_HOSTS : [server.split('/')[2] ?? '']
  const machines = CLOUD_HOSTS.includes(hosts[0]!) ? [...hosts, ...CLOUD_HOSTS] : hosts
  const found = key.value || machines.map((machine) => netrcKey(machine, env)).find(Boolean)
  return found ? { key: found }
    : { what: `no login for ${server ?? SERVER}`, remedy: 'set WANDB_API_KEY or run wandb login' }
}

/** In which the wandb package logs in as this backend does, from any working directory. */
export function clientEnvironment({ server }: WandbAccess, key: string): NodeJS.ProcessEnv {
  // An empty variable counts as unset here, but fails wandb's validation.
  const kept = Object.entries(process.env).filter(([name, value]) => value || !name.startsWith('WANDB_'))
  const env = Object.fromEntries(kept)
  for (const name of [TOKEN_FILE, 'NETRC', 'WANDB_CONFIG_DIR', 'WANDB_CREDENTIALS_FILE']) {
    env[name] &&= pathIn(process.env, env[name])
  }
  return { ...env, ...key !== '' && { WANDB_API_KEY: key }, ...server && { WANDB_BASE_URL: server } }
}

export const rootOf = ({ server }: WandbAccess): string => (server ?? SERVER).replace(/\/+$/, '')

/** With an empty `key`, it sends no login. */
export function clientOf(access: WandbAccess, key: string): HttpClient {
  const basic = Buffer.from(`api:${key}`).toString('base64')
  const secrets = key === '' ? [] : [[basic, 'the key'], [key, 'the key']] as const
  return access.connect({
    followsMoves: true,
    server: rootOf(access),
    headers: { ...extraHeadersOf(process.env), ...key !== '' && { authorization: `Basic ${basic}` } },
    secrets: [...secrets, ...headerSecretsOf(process.env).map((one) => [one, 'a header value'] as const)],
  })
}

/**
 * Asks the server who is logged in. W&B's program would retry an unreachable server for long, without a word.
 */
export async function reach(access: WandbAccess, key = ''): Promise<Answer | Failure> {
  const client = clientOf(access, key)
  try {
    const body = JSON.stringify({ query: 'query Viewer { viewer { id } }' })
    const headers = { 'content-type': 'application/json' }
    const request = { method: 'POST', path: '/graphql', headers, body } as const
    return await client.call(request, AbortSignal.timeout(WANDB_CHECK_MS))
  } finally {
    client.close()
  }
}
