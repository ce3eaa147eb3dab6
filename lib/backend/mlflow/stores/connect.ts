/** Gives each kind of artifact root its connections and logins. */
import { mlflowUrlLogin } from '../../../config/backend-settings.ts'
import type { Key } from '../../../config/keys.ts'
import type { Job } from '../client/job.ts'
import { clientOf, type MlflowAccess } from '../login.ts'
import type { MlflowRun } from '../run.ts'
import { bridgeOf, needsClient } from '../transport.ts'
import { ClientStore } from './client.ts'
import { shownRoot } from './core-roots.ts'
import { ArtifactStores } from './index.ts'

const NO_KEY: Key = { value: '' }

/** `dir`: the run directory. */
export function storesOf(run: MlflowRun, access: MlflowAccess, job: Job, dir: string): ArtifactStores {
  const { server } = run
  return new ArtifactStores(run, {
    needsClient: needsClient(server, access),
    anonymous: (origin) => access.connect({ server: origin }),
    loggedIn: (other) => clientOf(other, accessTo(other, server, access)),
    clientFor(root) {
      const bridge = bridgeOf(server, access, { subject: `uploading files to ${shownRoot(root)}`, root, job })
      return new ClientStore(run, bridge, access.connect, dir)
    },
  })
}

/**
 * MLflow's client sends the MLFLOW_TRACKING_* credentials to any host that an artifact root names, but not
 * the password in the tracking URI or the Databricks token.
 */
function accessTo(other: string, server: string, access: MlflowAccess): MlflowAccess {
  if (new URL(other).origin === new URL(server).origin) return access
  const isInUri = mlflowUrlLogin({ env: process.env }) !== null
  return { ...access, databricks: NO_KEY, ...(isInUri && { user: null, password: NO_KEY }) }
}
