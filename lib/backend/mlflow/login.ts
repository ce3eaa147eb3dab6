/** Logs in to a tracking server over HTTP. */
import { existsSync } from 'node:fs'
import { readPlain } from '../../base/files.ts'
import { rereaderOf, type Key } from '../../config/keys.ts'
import type { Connect, HttpClient } from '../../http/index.ts'
import type { Credentials } from '../../http/login.ts'
import type { TlsFiles } from '../../http/tls.ts'
import { decodeText } from '../../record/decode.ts'
import { storedLoginOf, type StoredLogin } from './core-credentials.ts'
import { dialectOf } from './core-dialect.ts'
import { MLFLOW_CREDENTIALS_BYTES_MAX } from './limits.ts'

/** What this process needs to log in: a server wants a token, a user with a password, or neither. */
export interface MlflowAccess {
  token: Key
  user: string | null
  password: Key
  /** Supplies the user and the password if they are not set. */
  credentialsFile?: string | null
  tls?: TlsFiles
  /** Only for a workspace of Databricks. */
  databricks: Key
  connect: Connect
  /** The MLflow workspace of the run; absent or empty for the server's default. */
  workspace?: string
  /** What decides whether MLflow's own client logs in, and which one (transport.ts). */
  client?: { python: string | null; auth: string | null; awsSigv4: boolean; isDatabricks: boolean }
}

export function clientOf(server: string, access: MlflowAccess): HttpClient {
  const { token, password, databricks, connect, tls = {} } = access
  const reread = rereaderOf(token, password, databricks)
  // MLflow's client does not read the file for Databricks.
  const file = dialectOf(server).isDatabricks ? null : (access.credentialsFile ?? null)
  const renew = async (): Promise<Credentials> => {
    const fresh = (await reread?.()) ?? [token, password, databricks]
    const keys = { token: fresh[0], password: fresh[1], databricks: fresh[2] }
    return credentialsOf(server, { ...access, ...keys }, storedAt(file))
  }
  const mayChange = reread !== undefined || (file !== null && existsSync(file))
  const credentials = credentialsOf(server, access, storedAt(file))
  return connect({ server, followsMoves: true, tls, ...credentials, renew: mayChange ? renew : undefined })
}

/** As in mlflow/utils/rest_utils.py: a user with a password comes before a token. */
function credentialsOf(server: string, access: MlflowAccess, stored: StoredLogin): Credentials {
  const user = access.user ?? stored.user
  const password = valueOf(access.password) || stored.password
  const token = valueOf(access.token) || (dialectOf(server).isDatabricks ? valueOf(access.databricks) : '')
  const isBasic = (user !== '' && password !== '') || (access.user !== null && token === '')
  const basic = isBasic ? Buffer.from(`${user}:${password}`).toString('base64') : ''
  return {
    headers: {
      'content-type': 'application/json',
      ...(token !== '' && { authorization: `Bearer ${token}` }),
      ...(isBasic && { authorization: `Basic ${basic}` }),
      ...(access.workspace && { 'x-mlflow-workspace': encodeURIComponent(access.workspace) }),
    },
    secrets: [
      [token, 'the token'],
      [basic, 'the password'],
      [password, 'the password'],
    ],
  }
}

function storedAt(file: string | null): StoredLogin {
  try {
    return storedLoginOf(file === null ? '' : decodeText(readPlain(file, MLFLOW_CREDENTIALS_BYTES_MAX)))
  } catch {
    return storedLoginOf('') // MLflow's client also ignores a file that it cannot read.
  }
}

const valueOf = (key: Key): string => ('value' in key ? key.value : '')

/** What to do after a 401 or 403. */
export const LOGIN_REMEDY =
  'check MLFLOW_TRACKING_USERNAME and MLFLOW_TRACKING_PASSWORD, ~/.mlflow/credentials or ' +
  "MLFLOW_TRACKING_TOKEN (used in this order), and the user's permissions"
