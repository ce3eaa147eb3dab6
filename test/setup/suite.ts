/** For files that CI runs in part and `npm run acceptance` in full (PARTLY_IN_CI in vitest.config.ts). */
import { it } from 'vitest'

export const IS_ACCEPTANCE = process.env['RANKZERO_TESTS'] === 'acceptance'

/** A test that exists only in `npm run acceptance`. */
export const acceptanceIt: (name: string, test: () => unknown, timeoutMs?: number) => void = IS_ACCEPTANCE
  ? it
  : () => {}
