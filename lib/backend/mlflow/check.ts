import { isAnswer, remedyOf } from '../../http/core-answer.ts'
import { proxyOf } from '../../http/way.ts'
import { MLFLOW_CHECK_MS } from './limits.ts'
import { said } from '../core-outcome.ts'
import type { BackendCheck, Finding } from '../port.ts'
import { lookUp, type Choice, type Lookup } from './core-experiment.ts'
import { rootOf } from './index.ts'
import { LOGIN_REMEDY, type MlflowAccess } from './login.ts'
import { SERVER_VARIABLE } from './run.ts'
import { dialectAt, transportOf } from './transport.ts'

/** Asks the server for the experiment of a run, and makes nothing there. */
export async function checkMlflow(
  url: string, project: string, access: MlflowAccess, choice: Choice,
): Promise<BackendCheck> {
  const server = rootOf(url)
  const { workspace } = choice
  const dialect = dialectAt(server, access)
  const experiment = dialect.experimentOf(project)
  const facts = {
    server: server || null, proxy: null as string | null, experiment, ...workspace !== '' && { workspace },
  }
  const checked = (finding: Finding | null): BackendCheck =>
    ({ name: 'mlflow', facts, findings: finding ? [{ ...finding, what: `mlflow: ${finding.what}` }] : [] })
  if (server === '') {
    return checked(error('no server is configured', `set ${SERVER_VARIABLE}=http://HOST:5000`))
  }
  const client = transportOf(server, { ...access, workspace })
  try {
    const late = AbortSignal.timeout(MLFLOW_CHECK_MS)
    const [found, proxy] = await proxyOf(server,
      () => lookUp((request) => client.call(request, late), choice, project, dialect))
    facts.proxy = proxy ?? 'none'
    if ('name' in found) facts.experiment = found.name
    return checked(findingOf(found, server))
  } finally {
    client.close()
  }
}

const error = (what: string, remedy: string): Finding => ({ level: 'error', what, remedy })

function findingOf(found: Lookup, server: string): Finding | null {
  if (found.is === 'wrong') return error(found.what, found.remedy)
  if (found.is === 'found') {
    return found.isDeleted
      ? error(`experiment ${found.name} was deleted`, 'restore it, or choose another project') : null
  }
  if (found.is === 'absent') {
    return {
      level: 'info', what: `experiment ${found.name} does not exist yet`,
      remedy: 'the first run creates it; to use another one, set --project or MLFLOW_EXPERIMENT_NAME',
    }
  }
  const { got } = found
  if (!isAnswer(got)) {
    if (got.stuck !== undefined) return error(got.message, 'see "Managed MLflow" in the manual')
    return error(`cannot reach ${server}: ${got.message}`, remedyOf(got, SERVER_VARIABLE)
      || `check ${SERVER_VARIABLE}, and HTTPS_PROXY if you use a proxy`)
  }
  const answer = `HTTP ${got.status}${said(got.text)}`
  if (got.status === 401 || got.status === 403) {
    return error(`the server denied access: ${answer}`, LOGIN_REMEDY)
  }
  return error(`${server} does not respond like an MLflow server: ${answer}`,
    `set ${SERVER_VARIABLE} to the address that you use for MLFLOW_TRACKING_URI`)
}
