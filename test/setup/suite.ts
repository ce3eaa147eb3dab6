/** For files that CI runs in part and `npm run acceptance` in full (PARTLY_IN_CI in vitest.config.ts). */
import { it } from 'vitest'

export const IS_ACCEPTANCE = process.env['RANKZERO_TESTS'] === 'acceptance'

/** A test that exists only in `npm run acceptance`. */
export function acceptanceIt(name: string, test: () => Promise<void>): void {
  if (IS_ACCEPTANCE) it(name, test)
}
