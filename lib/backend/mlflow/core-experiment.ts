/** Finds a run's experiment by the rules of MLflow's client (mlflow/tracking/fluent.py). Creates nothing. */
import { isAnswer, type Answer, type Failure } from '../../http/core-answer.ts'
import type { HttpRequest } from '../../http/index.ts'
import { bodyOf, objectOf } from '../core-json.ts'
import type { BackendPlace } from '../port.ts'
import type { Dialect } from './core-dialect.ts'
import { findExperiment, get } from './core-requests.ts'

/** MLFLOW_WORKSPACE, MLFLOW_EXPERIMENT_ID and MLFLOW_EXPERIMENT_NAME; empty if not set. */
export interface Choice {
  workspace: string
  experimentId: string
  experimentName: string
}

export const choiceOf = (place: BackendPlace): Choice => ({
  workspace: place['workspace'] ?? '',
  experimentId: place['experimentId'] ?? '',
  experimentName: place['experimentName'] ?? '',
})

export type Lookup =
  | { is: 'found'; id: string; name: string; isDeleted: boolean }
  | { is: 'absent'; name: string }
  /** The choice cannot work on this server. */
  | { is: 'wrong'; what: string; remedy: string }
  | { is: 'failed'; call: string; got: Answer | Failure }

type Call = (request: HttpRequest, name: string) => Promise<Answer | Failure>

/** A project counts as `mlflow.set_experiment()` does: it overrides the ID. */
const isById = ({ experimentId }: Choice, project: string): boolean =>
  experimentId !== '' && project === 'default'

export async function lookUp(call: Call, choice: Choice, project: string, dialect: Dialect): Promise<Lookup> {
  const { workspace, experimentId, experimentName } = choice
  const unsupported = workspace === '' ? null : await checkWorkspaces(call, workspace)
  if (unsupported !== null) return unsupported
  const name = dialect.experimentOf(project)
  const byId = isById(choice, project)
  const asked = byId ? 'experiments/get' : 'experiments/get-by-name'
  const got = await call(byId ? get(asked, { experiment_id: experimentId }) : findExperiment(name), asked)
  const { experiment, error_code: code, message } = bodyOf(got)
  if (experiment !== undefined) {
    const { experiment_id: id, name: actual = name, lifecycle_stage: stage } = objectOf(experiment)
    if (experimentId === '' || experimentName !== project || String(id) === experimentId) {
      return { is: 'found', id: String(id), name: String(actual), isDeleted: stage === 'deleted' }
    }
    const what =
      `MLFLOW_EXPERIMENT_ID is ${experimentId}, ` +
      `but MLFLOW_EXPERIMENT_NAME ${name} has the ID ${String(id)}`
    return { is: 'wrong', what, remedy: 'set only one of them' }
  }
  const isMissing = code === 'RESOURCE_DOES_NOT_EXIST'
  const isInvalid = code === 'INVALID_PARAMETER_VALUE'
  if ((isMissing || isInvalid) && /^(Active w|W)orkspace\b/.test(String(message))) {
    const what = `cannot use ${workspace === '' ? 'a default workspace' : `workspace ${workspace}`}`
    const remedy = 'set MLFLOW_WORKSPACE to an existing workspace'
    return { is: 'wrong', what: `${what}: ${String(message).replace(/\.$/, '')}`, remedy }
  }
  if (byId && (isMissing || isInvalid)) {
    const what = `there is no experiment with the ID ${experimentId}`
    const where = workspace === '' ? '' : ` in workspace ${workspace}`
    return { is: 'wrong', what: what + where, remedy: 'correct MLFLOW_EXPERIMENT_ID' }
  }
  return isMissing ? { is: 'absent', name } : { is: 'failed', call: asked, got }
}

/** A server from before workspaces ignores the header, and would take the run without a word. */
async function checkWorkspaces(call: Call, workspace: string): Promise<Lookup | null> {
  const ask = (name: string): Promise<Answer | Failure> =>
    call({ method: 'GET', path: `/api/3.0/mlflow/${name}` }, name)
  let got = await ask('server-info')
  if (isAnswer(got) && got.status === 404) got = await ask('server-features')
  if (!isAnswer(got) || ![200, 404].includes(got.status)) return { is: 'failed', call: 'server-info', got }
  if (got.body?.['workspaces_enabled'] === true) return null
  return {
    is: 'wrong',
    what: `MLFLOW_WORKSPACE is ${workspace}, but the server does not support workspaces`,
    remedy: 'start it with --enable-workspaces, or unset the variable (for `sync`, set it to default)',
  }
}

/** A warning if the run goes to another experiment than MLFLOW_EXPERIMENT_ID names; otherwise empty. */
export function overriddenText({ experimentId }: Choice, id: string, project: string): string {
  if (experimentId === '' || experimentId === id) return ''
  return `project ${project} overrides MLFLOW_EXPERIMENT_ID=${experimentId}: the run is in experiment ${id}`
}
