/** Room ledger: see ledger.ts (what was admitted, in order), lockdb.ts (who may), durable.ts (names). */
export {
  copyOpenLedger, isNetwork, openLedger, type DamagedBody, type Entry, type EntryDraft, type Ledger,
} from './ledger.ts'
export { isHeld, tryLock } from './lockdb.ts'
export { isDamaged } from './sqlite.ts'
