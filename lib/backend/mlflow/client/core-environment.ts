/** The environment in which MLflow's own client reaches a run's server, and no other. Pure. */
import { outsideJob, without, type Env } from '../../python-client/core-environment.ts'

export interface Destination {
  /** A URL, or the tracking URI of a managed service. */
  server: string
  isDatabricks: boolean
  /** MLflow's variables as rankzero's settings have them. Empty values are left out. */
  variables: Env
}

/** They say where and who, and the Databricks SDK lets them override a profile. */
const DATABRICKS_LOGIN = /^(DATABRICKS_(?!CONFIG_FILE$|CLI_PATH$)|ARM_)/

export function environmentOf(inherited: Env, { server, isDatabricks, variables }: Destination): Env {
  const given = Object.entries(variables).filter(([, value]) => Boolean(value))
  let env = outsideJob({ ...inherited, ...Object.fromEntries(given) })
  env['MLFLOW_TRACKING_URI'] = server
  env['MLFLOW_DISABLE_TELEMETRY'] = 'true'
  if (!isDatabricks) return env
  if (/^https?:/i.test(server)) {
    return { ...env, MLFLOW_TRACKING_URI: 'databricks', DATABRICKS_HOST: server }
  }
  const [, profile, scopePrefix] = /^databricks:\/\/([^:/]+)(:.+)?/.exec(server) ?? []
  if (profile === undefined) return env
  // MLflow's uploads through the SDK ignore the tracking URI, and would go to the default workspace.
  if (scopePrefix !== undefined) return { ...env, MLFLOW_DISABLE_DATABRICKS_SDK_FOR_RUN_ARTIFACTS: 'true' }
  if (env['DATABRICKS_HOST']) env = without(env, DATABRICKS_LOGIN)
  return { ...env, DATABRICKS_CONFIG_PROFILE: profile }
}
