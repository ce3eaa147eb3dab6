/**
 * Open MPI passes only `OMPI_*` variables to ranks on other hosts, so COMMAND gets copies of ours under that
 * prefix, and the ranks restore them (logger/selection/open-mpi.ts). Adding `-x` would not do: mpirun
 * refuses it if the site sets `mca_base_env_list`.
 */
import { withoutSecrets } from '../record/secrets.ts'
import { holdsSecret } from './command.ts'
import { isCopy } from '../logger/selection/open-mpi.ts'

type Env = NodeJS.ProcessEnv

/** They describe one process or this host's installation. The URL of a webhook is its credential. */
const NOT_COPIED =
  /^RANKZERO_(CLI|NODE|HOST_NAME|RANK|WORLD_SIZE|(LOCAL|NODE)_\w+|PARENT_PID|OWNER|PROBE|WEBHOOK_URL)$/

/** @param remote Variables that only ranks on other hosts need. */
export function withOpenMpiCopies(env: Env, secrets: readonly string[], remote: Env = {}): Env {
  const own = Object.entries(env).filter(([name]) => !isCopy(name))
  const shared = own.filter(
    ([name, value = '']) =>
      name.startsWith('RANKZERO_') &&
      !NOT_COPIED.test(name) &&
      !holdsSecret(name, secrets) &&
      withoutSecrets(value) === value,
  )
  const copies = [...shared, ...Object.entries(remote)].flatMap(([name, value]) =>
    value === undefined ? [] : [[`OMPI_${name}`, value] as const],
  )
  return Object.fromEntries([...own, ...copies])
}
