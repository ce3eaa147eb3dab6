import * as fs from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { scratch } from '../journal/helpers.ts'

const disk = vi.hoisted(() => ({ type: 0 }))
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), statfsSync: () => disk }))

it.each([
  ['ext4', 0xef53, true],
  ['Btrfs', 0x9123683e, true],
  ['ZFS', 0x2fc12fc1, true],
  ['NFS', 0x6969, false],
  ['Weka', 0x18031977, false],
  ['GFS2', 0x01161970, false],
  ['a file system of the future', 0x12345678, false],
])('on %s, uses WAL only if it is known to be local', (_, type, hasWal) => {
  disk.type = type
  const path = join(scratch('disk'), 'ledger.sqlite')
  const ledger = openLedger(path)
  const found = fs.existsSync(`${path}-wal`)
  ledger.close()
  expect(found).toBe(hasWal)
})
