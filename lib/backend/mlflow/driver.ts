import { join } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import { homeDirectory } from '../../base/home.ts'
import type { BackendSettings } from '../../config/settings.ts'
import type { TlsFiles } from '../../http/tls.ts'
import type { Driver, Tools } from '../driver.ts'
import { checkMlflow } from './check.ts'
import { choiceOf, type Choice } from './core-experiment.ts'
import { mlflowBackend, mlflowServerOf } from './index.ts'
import type { MlflowAccess } from './login.ts'

function mlflowAccessOf({ keys, settings, connect }: Tools): MlflowAccess {
  const home = homeDirectory()
  return {
    token: keys.mlflowToken, user: settings.mlflowUser, password: keys.mlflowPassword,
    databricks: keys.databricksToken, connect, tls: tlsFilesOf(settings),
    credentialsFile: home === null ? null : join(home, '.mlflow', 'credentials'),
  }
}

function tlsFilesOf(settings: BackendSettings): TlsFiles {
  const { mlflowServerCert: ca, mlflowClientCert: cert, mlflowInsecureTls: insecure } = settings
  if (insecure && ca !== null) {
    throw new RankzeroError('CONFIG',
      'MLFLOW_TRACKING_INSECURE_TLS and MLFLOW_TRACKING_SERVER_CERT_PATH are both set', 'unset one of them')
  }
  return { ca, cert, insecure }
}

function chosenBy({ mlflowWorkspace, mlflowExperimentId }: BackendSettings): Choice {
  // With the drop-in, `mlflow.set_experiment()` exports an ID of rankzero's store, not of the server.
  const isOfDropIn = process.env['MLFLOW_TRACKING_URI']?.startsWith('rankzero:') === true
  return {
    workspace: mlflowWorkspace ?? '',
    experimentId: isOfDropIn ? '' : mlflowExperimentId ?? '',
    experimentName: process.env['MLFLOW_EXPERIMENT_NAME']?.trim() ?? '',
  }
}

export const driver: Driver = {
  // `names`: the version of the naming rules, which a run keeps when it is resumed.
  place: ({ settings }) => ({
    server: mlflowServerOf(settings), tags: settings.tags.join(','), rankSeries: settings.rankSeries,
    names: '2', ...chosenBy(settings),
  }),
  address: ['server'],
  open: (place, tools, dir) => mlflowBackend(place, dir, mlflowAccessOf(tools),
    { server: mlflowServerOf(tools.settings), ...chosenBy(tools.settings) }),
  check: (place, project, tools) =>
    checkMlflow(place['server'] ?? '', project, mlflowAccessOf(tools), choiceOf(place)),
}
