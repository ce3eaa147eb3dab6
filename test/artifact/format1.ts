/** Turns a registry into format 1, as earlier releases wrote it. */
import { join } from 'node:path'
import { storeOf } from '../../lib/artifact/index.ts'
import { REGISTRY_FILE } from '../../lib/artifact/registry-file.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'

/** `sql`: further changes. */
export function downgrade(dir: string, sql = ''): void {
  const db = openSqlite(join(storeOf(dir), REGISTRY_FILE), { readonly: false, busyMs: 10_000 })
  db.exec(`DROP TABLE verified; DROP INDEX versions_project; ALTER TABLE aliases RENAME TO new_aliases;
    CREATE TABLE aliases(name TEXT NOT NULL, alias TEXT NOT NULL, version INTEGER NOT NULL,
      PRIMARY KEY(name, alias)) WITHOUT ROWID;
    INSERT INTO aliases SELECT * FROM new_aliases; DROP TABLE new_aliases; PRAGMA user_version = 1; ${sql}`)
  db.close()
}
