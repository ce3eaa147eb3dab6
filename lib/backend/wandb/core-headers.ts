/** The HTTP headers that the wandb package takes from its environment. Pure. */
import { headerValuesIn } from '../../record/secret-names.ts'
import { WANDB_HEADER_SECRET_CHARS_MIN } from './limits.ts'

type Env = Readonly<Record<string, string | undefined>>

export const EXTRA_HEADERS = 'WANDB__EXTRA_HTTP_HEADERS'

/** They name the author of a run that a service account logs. */
const ATTRIBUTION = { 'x-wandb-username': 'WANDB_USERNAME', 'x-wandb-user-email': 'WANDB_USER_EMAIL' }

/** By lower-case name. Null if one is invalid: the reason could quote a secret, so there is none. */
export function extraHeadersOf(env: Env): Record<string, string> | null {
  let given: unknown
  try {
    given = JSON.parse(env[EXTRA_HEADERS] || '{}')
  } catch {
    return null
  }
  if (typeof given !== 'object' || given === null || Array.isArray(given)) return null
  const author = Object.entries(ATTRIBUTION).flatMap(([name, variable]) =>
    env[variable] ? [[name, env[variable]] as const] : [],
  )
  const headers: Record<string, string> = {}
  for (const [name, value] of [...author, ...Object.entries(given)]) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name) || typeof value !== 'string' || /\p{Cc}/u.test(value)) return null
    // Node writes each character of a header as one byte.
    headers[name.toLowerCase()] = Buffer.from(value).toString('latin1')
  }
  return headers
}

/** What no message may repeat, longest first. */
export const headerSecretsOf = (env: Env): string[] =>
  headerValuesIn(env[EXTRA_HEADERS] ?? '')
    .filter(({ length }) => length >= WANDB_HEADER_SECRET_CHARS_MIN)
    .toSorted((a, b) => b.length - a.length)
