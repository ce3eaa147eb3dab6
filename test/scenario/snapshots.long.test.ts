/** A real aggregator that starts from the snapshot of an earlier one. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { Place, TRAINER, until } from './harness.ts'

const POINTS = 200

test('a resume does not read the entries that a snapshot covers, but the audit does', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const train = async (...flags: string[]): Promise<void> => {
    const args = ['run', ...flags, '--exit-timeout', '60', '--', process.execPath, TRAINER]
    expect(await place.run(args)).toMatchObject({ code: 0 })
    await until('the daemons to exit', 60_000, () => place.processes().length === 0)
  }
  await train()
  const run = place.runs()[0]!
  const db = openSqlite(ledgerPath(join(place.dir, run)), { readonly: false, busyMs: 1000 })
  db.exec('UPDATE batches SET crc = crc + 1')
  db.close()

  await train('--resume', run)
  expect(place.picture(run)).toMatchObject({ status: 'finished', books: { admitted: 2 * POINTS, lost: 0 } })
  const { code, stdout, stderr } = await place.run(['audit', run])
  expect(code).not.toBe(0)
  expect(stdout + stderr).toContain('failed its checksum')
})
