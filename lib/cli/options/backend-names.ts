import { BACKENDS } from '../../backend/index.ts'
import { RankzeroError } from '../../base/errors.ts'

/** The parser of `--backend`, which may be repeated. */
export const addBackends = (names: string, earlier?: string): string =>
  earlier === undefined ? names : `${earlier},${names}`

/** @throws RankzeroError USAGE. */
export function checkNames(backends: readonly string[]): void {
  const unknown = backends.find((name) => !BACKENDS.includes(name))
  if (unknown === undefined) return
  throw new RankzeroError('USAGE', `unknown backend '${unknown}'`,
    `use one or more of: ${BACKENDS.join(', ')}`)
}
