/** Locks that only one host sees, as the table of mounts tells. */
import { expect, it } from 'vitest'
import { lockFindings } from '../../lib/cli/doctor/places.ts'

const MOUNTS = `22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
40 22 0:40 / /data rw,relatime shared:2 - nfs4 server:/data rw,vers=4.2,hard,local_lock=none,addr=10.0.0.1
41 22 0:41 / /old\\040data rw - nfs server:/old rw,vers=3,nolock,local_lock=all,addr=10.0.0.1
42 40 0:42 / /data/lustre rw - lustre mgs:/l rw,localflock
`
const found = (path: string): string[] =>
  lockFindings([{ what: 'runs', path, type: 'nfs', free: 0, total: 0, writable: true }], MOUNTS)
    .map(({ what }) => what)

it('names the option, of the mount that the directory is on', () => {
  expect(found('/old data/runs')).toEqual([expect.stringContaining('is mounted with nolock: locks')])
  expect(found('/data/lustre')).toEqual([expect.stringContaining('localflock')])
  for (const path of ['/data', '/data/lustre2', '/home', '/old']) expect(found(path)).toEqual([])
})
