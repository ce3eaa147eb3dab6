/** Logs in to a tracking server over HTTP. */
import type { Key } from '../../config/keys.ts'
import type { Connect, HttpClient } from '../../http/index.ts'
import { dialectOf } from './core-dialect.ts'

/** What this process needs to log in: a server wants a token, a user with a password, or neither. */
export interface MlflowAccess {
  token: Key
  user: string | null
  password: Key
  /** Only for a workspace of Databricks. */
  databricks: Key
  connect: Connect
  /** The MLflow workspace of the run; absent or empty for the server's default. */
  workspace?: string
}

export function clientOf(server: string, access: MlflowAccess): HttpClient {
  const { user, connect } = access
  const own = dialectOf(server).isDatabricks ? valueOf(access.databricks) : ''
  const [bearer, word] = [valueOf(access.token) || own, valueOf(access.password)]
  const basic = Buffer.from(`${user ?? ''}:${word}`).toString('base64')
  const authorization = bearer !== '' ? `Bearer ${bearer}` : user !== null ? `Basic ${basic}` : null
  return connect({
    server,
    headers: { 'content-type': 'application/json', ...(authorization && { authorization }) },
    secrets: [
      [bearer, 'the token'],
      [word, 'the password'],
      [user === null ? '' : basic, 'the password'],
    ],
  })
}

const valueOf = (key: Key): string => ('value' in key ? key.value : '')
