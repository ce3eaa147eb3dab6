/** Checks server, API key and workspace with one request, within the budget of the run. */
import type { Key } from '../../config/keys.ts'
import { isAnswer } from '../../http/core-answer.ts'
import { callText } from '../core-outcome.ts'
import type { Finding } from '../port.ts'
import { isDenied, messageOf, SERVER_VARIABLE } from './core-answer.ts'
import { askWorkspaces } from './core-requests.ts'
import type { Http } from './http.ts'
import { COMET_CHECK_MS } from './limits.ts'

const error = (what: string, remedy = ''): Finding[] => [{ level: 'error', what, remedy }]

export async function preflight(http: Http, key: Key, workspace: string | null): Promise<Finding[]> {
  if ('why' in key) return error(key.why)
  const { server } = http.client
  const got = await http.call(askWorkspaces, AbortSignal.timeout(COMET_CHECK_MS))
  if ('waitMs' in got) return []
  if (!isAnswer(got)) return error(callText(got, `cannot reach ${server}`, SERVER_VARIABLE))
  const said = messageOf(got, 'workspaces')
  if (isDenied(got)) return error(`the server rejected the API key: ${said}`, 'check COMET_API_KEY')
  // A busy server says nothing about the configuration.
  if (got.status === 429 || got.status >= 500) return []
  const names = got.body?.['workspaceNames']
  if (!Array.isArray(names)) {
    return error(`${server} does not respond like a Comet server: ${said}`, `check ${SERVER_VARIABLE}`)
  }
  if (workspace === null || names.includes(workspace)) return []
  return error(
    `the API key has no access to workspace ${workspace}`,
    `set --workspace or COMET_WORKSPACE to one of: ${names.join(', ')}`,
  )
}
