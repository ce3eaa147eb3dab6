import { writeJson } from '../ledger/json-file.ts'
import { writeStatus } from '../ledger/run-directory.ts'
import { endpointPath } from '../ledger/run-paths.ts'
import type { Backend } from './port.ts'

/**
 * `local`: the run directory. Rows need no sending, since they are read from the ledger (`rankzero export`);
 * a row is delivered when its seal is committed. What remains is the endpoint and the picture of the run,
 * replaced by rename.
 */
export function localBackend(dir: string): Backend {
  return {
    name: 'local',
    rows: null,
    announce: (endpoint) => writeJson(endpointPath(dir), endpoint, { durable: true }),
    status(picture) {
      try {
        writeStatus(dir, picture)
        return true
      } catch {
        // A full disk: the ledger says so with more weight, and the picture comes when there is room.
        return false
      }
    },
  }
}
