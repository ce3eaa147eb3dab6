/** Chooses how REST calls and files reach MLflow. All other code of this backend goes through here. */
import { rereadKey, type Key } from '../../config/keys.ts'
import type { HttpClient } from '../../http/index.ts'
import { Bridge, type BridgeOptions, type ClientKind } from '../python-client/bridge.ts'
import { environmentOf } from './client/core-environment.ts'
import { Job } from '../python-client/job.ts'
import { ClientTransport } from './client/transport.ts'
import { dialectOf, type Dialect } from './core-dialect.ts'
import { clientOf, type MlflowAccess } from './login.ts'

/** Makes authenticated calls below `server`. `call` never throws. */
export type Transport = Pick<HttpClient, 'server' | 'call' | 'close' | 'calls' | 'warning'> & {
  /** Absent: that of `server`. */
  dialect?: Dialect
}

/** A key that cannot be read counts too: its error is the one to show. */
const isGiven = (key: Key): boolean => 'why' in key || key.value !== ''

const CLIENT: ClientKind = {
  tracker: 'MLflow',
  script: 'mlflow_bridge.py',
  package: 'mlflow-skinny',
  pythonVariable: 'RANKZERO_MLFLOW_PYTHON',
}

const isDatabricks = (server: string, { client }: MlflowAccess): boolean =>
  client?.isDatabricks === true || dialectOf(server).isDatabricks

export const dialectAt = (server: string, access: MlflowAccess): Dialect =>
  dialectOf(server, isDatabricks(server, access))

/** Whether only MLflow's own client can log in. */
export function needsClient(server: string, access: MlflowAccess): boolean {
  const { client, token, databricks, user } = access
  if (server === '') return false
  if (!/^https?:/i.test(server) || Boolean(client?.auth) || client?.awsSigv4 === true) return true
  return isDatabricks(server, access) && !isGiven(token) && !isGiven(databricks) && user === null
}

/** `job` helps to find the Python that has MLflow's client. */
export function transportOf(server: string, access: MlflowAccess, job = new Job()): Transport {
  const dialect = dialectAt(server, access)
  if (!needsClient(server, access)) {
    const token = dialect.isDatabricks && !isGiven(access.token) ? access.databricks : access.token
    const login = { ...access, token, ...(dialect.isDatabricks && { credentialsFile: null }) }
    return Object.assign(clientOf(server, login), { dialect })
  }
  const bridge = bridgeOf(server, access, { subject: `logging in to ${server}`, job })
  // Only the client knows the host of a profile.
  const pageOf: Dialect['pageOf'] = dialect.isDatabricks
    ? (experiment, run) => dialectOf(bridge.host.replace(/\/+$/, ''), true).pageOf(experiment, run)
    : dialect.pageOf
  const transport = new ClientTransport(server, bridge, access.connect)
  return Object.assign(transport, { dialect: { ...dialect, pageOf } })
}

export function bridgeOf(
  server: string,
  access: MlflowAccess,
  options: Pick<BridgeOptions, 'subject' | 'load' | 'job'>,
): Bridge {
  const env = async (): Promise<NodeJS.ProcessEnv> => {
    const keys = await Promise.all([access.token, access.password, access.databricks].map(rereadKey))
    const [token, password, databricks] = keys.map((key) => ('value' in key ? key.value : ''))
    const isWorkspaceUrl = isDatabricks(server, access) && /^https?:/i.test(server)
    // The run's workspace was fixed at its start, whatever the shell of `sync` has.
    const inherited = { ...process.env, MLFLOW_WORKSPACE: undefined }
    return environmentOf(inherited, {
      server,
      isDatabricks: isDatabricks(server, access),
      variables: {
        MLFLOW_TRACKING_TOKEN: token,
        MLFLOW_TRACKING_USERNAME: access.user ?? '',
        MLFLOW_TRACKING_PASSWORD: password,
        MLFLOW_TRACKING_AUTH: access.client?.auth ?? '',
        MLFLOW_TRACKING_AWS_SIGV4: String(access.client?.awsSigv4 === true),
        MLFLOW_TRACKING_SERVER_CERT_PATH: access.tls?.ca ?? '',
        MLFLOW_TRACKING_CLIENT_CERT_PATH: access.tls?.cert ?? '',
        MLFLOW_TRACKING_INSECURE_TLS: String(access.tls?.insecure === true),
        MLFLOW_WORKSPACE: access.workspace,
        ...(isWorkspaceUrl && { DATABRICKS_TOKEN: token || databricks }),
      },
    })
  }
  return new Bridge({ ...options, kind: CLIENT, env, python: access.client?.python ?? null })
}
