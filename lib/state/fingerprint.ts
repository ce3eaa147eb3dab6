/**
 * Identifies the build of the logic that turns ledger entries into a State. Pure.
 *
 * A snapshot holds the internal fields of that logic, so it is valid only for the same fingerprint.
 */

/** Set by derived/fingerprint-plugin.js. Null in a build without it, which then uses no snapshots. */
export const STATE_FINGERPRINT: string | null = null
