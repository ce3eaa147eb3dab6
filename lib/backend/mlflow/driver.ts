import { join } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import { homeDirectory } from '../../base/home.ts'
import type { BackendSettings } from '../../config/settings.ts'
import type { TlsFiles } from '../../http/tls.ts'
import type { Driver, Tools } from '../driver.ts'
import type { BackendPlace, Writer } from '../port.ts'
import { checkMlflow } from './check.ts'
import { choiceOf, type Choice } from './core-experiment.ts'
import { mlflowBackend, mlflowServerOf } from './index.ts'
import type { MlflowAccess } from './login.ts'

function mlflowAccessOf({ keys, settings, connect }: Tools, place: BackendPlace): MlflowAccess {
  const home = homeDirectory()
  return {
    token: keys.mlflowToken, user: settings.mlflowUser, password: keys.mlflowPassword,
    databricks: keys.databricksToken, connect, tls: tlsFilesOf(settings),
    credentialsFile: home === null ? null : join(home, '.mlflow', 'credentials'),
    client: {
      python: settings.mlflowPython, auth: settings.mlflowAuth, awsSigv4: settings.mlflowAwsSigv4,
      isDatabricks: (place['server'] ? place : serverOf(settings))['service'] === 'databricks',
    },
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

/** A Databricks workspace may have any host name, so the place says that it is one. */
const serverOf = (settings: BackendSettings): BackendPlace => ({
  server: mlflowServerOf(settings),
  ...settings.mlflowUrl && { service: settings.mlflowUrl === 'databricks' ? 'databricks' : 'mlflow' },
})

/** A run that began without a Databricks host or profile gets the host that `sync` is told. */
function withHost(place: BackendPlace, { databricksHost }: BackendSettings): BackendPlace {
  if (place['server'] !== 'databricks' || databricksHost === null) return place
  return { ...place, server: mlflowServerOf({ mlflowUrl: null, databricksHost }) }
}

const SYSTEM_METRICS = 'MLFLOW_ENABLE_SYSTEM_METRICS_LOGGING'

/** Not in `encode`: a batch must keep its bytes, although a later job may turn more off. */
const withheldIf = <Item>(isOff: () => boolean, writer: Writer<Item>): Writer<Item> =>
  ({ ...writer, write: async (...args) => isOff() ? { is: 'done' } : writer.write(...args) })

export const driver: Driver = {
  // `names`: the version of the naming rules, which a run keeps when it is resumed. Without `passes` and
  // `corrects`, a pending batch of an earlier release keeps its bytes.
  place: ({ settings }) => ({
    ...serverOf(settings), tags: settings.tags.join(','), rankSeries: settings.rankSeries,
    names: '2', passes: 'all', corrects: 'statistics', ...chosenBy(settings),
  }),
  address: ['server', 'service'],
  // DATABRICKS_HOST in the shell of `sync` must not draw away the run of a profile or of another service.
  keepsAddress: ({ server = '' }, { mlflowUrl }) =>
    /^(databricks|arn|azureml):/.test(server) && (!mlflowUrl || mlflowUrl === 'databricks'),
  open(place, tools, dir) {
    const mlflowOff = /^(false|0)$/i.test(process.env[SYSTEM_METRICS] ?? '') ? ['system_metrics'] : []
    const isOff = (): boolean => mlflowOff.length > 0 || tools.choices?.().mlflowOff !== undefined
    const { systems, ...backend } = mlflowBackend(
      withHost(place, tools.settings), dir, mlflowAccessOf(tools, place),
      { server: mlflowServerOf(tools.settings), ...chosenBy(tools.settings) })
    return { ...backend, systems: systems && withheldIf(isOff, systems), optOuts: { mlflowOff } }
  },
  check: (place, project, tools) =>
    checkMlflow(place['server'] ?? '', project, mlflowAccessOf(tools, place), choiceOf(place)),
}
