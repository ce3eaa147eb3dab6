import { isAnswer, remedyOf } from '../../http/core-answer.ts'
import { proxyOf } from '../../http/way.ts'
import { MLFLOW_CHECK_MS } from './limits.ts'
import { said } from '../core-outcome.ts'
import type { BackendCheck, Finding } from '../port.ts'
import { dialectOf } from './core-dialect.ts'
import { findExperiment } from './core-requests.ts'
import { rootOf } from './index.ts'
import type { MlflowAccess } from './login.ts'
import { SERVER_VARIABLE } from './run.ts'
import { transportOf } from './transport.ts'

/** Asks the server for the experiment of a run, and makes nothing there. */
export async function checkMlflow(url: string, project: string, access: MlflowAccess): Promise<BackendCheck> {
  const server = rootOf(url)
  const findings: Finding[] = []
  const found = (level: Finding['level'], what: string, remedy: string): void => {
    findings.push({ level, what: `mlflow: ${what}`, remedy })
  }
  const experiment = dialectOf(server).experimentOf(project)
  const facts = { server: server || null, proxy: null as string | null, experiment }
  if (server === '') {
    found('error', 'no server is configured', `set ${SERVER_VARIABLE}=http://HOST:5000`)
    return { name: 'mlflow', facts, findings }
  }
  const client = transportOf(server, access)
  try {
    const late = AbortSignal.timeout(MLFLOW_CHECK_MS)
    const [got, proxy] = await proxyOf(server, () => client.call(findExperiment(experiment), late))
    facts.proxy = proxy ?? 'none'
    const { status, body } = isAnswer(got) ? got : { status: 0, body: null }
    if (!isAnswer(got)) {
      found('error', `cannot reach ${server}: ${got.message}`, remedyOf(got, SERVER_VARIABLE)
        || `check ${SERVER_VARIABLE}, and HTTPS_PROXY if you use a proxy`)
    } else if (status === 401 || status === 403) {
      found('error', `the server denied access: HTTP ${status}${said(got.text)}`,
        'set MLFLOW_TRACKING_TOKEN, or MLFLOW_TRACKING_USERNAME and MLFLOW_TRACKING_PASSWORD')
    } else if (body?.['error_code'] === 'RESOURCE_DOES_NOT_EXIST') {
      found('info', `experiment ${experiment} does not exist yet`,
        'the first run creates it; to use another one, set --project or MLFLOW_EXPERIMENT_NAME')
    } else if (body?.['experiment'] === undefined) {
      found('error', `${server} does not respond like an MLflow server: HTTP ${status}${said(got.text)}`,
        `set ${SERVER_VARIABLE} to the address that you use for MLFLOW_TRACKING_URI`)
    }
  } finally {
    client.close()
  }
  return { name: 'mlflow', facts, findings }
}
