/**
 * The format of state snapshots and of the backends' cursors. Pure.
 *
 * They hold the internal fields of the logic that turns ledger entries into a State. Raise it whenever the
 * same entries give other fields. test/derived/formats.test.ts fails then, for the ledgers that it has.
 */
export const STATE_FORMAT = 13
