import { BACKENDS } from '../../backend/index.ts'
import { RankzeroError } from '../../base/errors.ts'

/** @throws RankzeroError USAGE. */
export function checkNames(backends: readonly string[]): void {
  const unknown = backends.find((name) => !BACKENDS.includes(name))
  if (unknown === undefined) return
  throw new RankzeroError('USAGE', `unknown backend '${unknown}'`,
    `use one or more of: ${BACKENDS.join(', ')}`)
}
