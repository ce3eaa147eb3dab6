import { mkdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Arrivals } from '../../lib/agent/arrivals.ts'
import { DRAIN_INTERVAL_MS } from '../../lib/agent/limits.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { ScanSchedule } from '../../lib/agent/scan-schedule.ts'
import { BEAT_STALE_MS } from '../../lib/logger/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { makePlace, Owner } from './place.ts'

/** Runs an agent's rounds for 20 s, and returns the times of its scans. `isBusy` is called in each round. */
function scansOf(shm: string, isBusy: (now: number) => boolean = () => false): number[] {
  const [schedule, scans] = [new ScanSchedule(shm), [0]]
  for (let now = DRAIN_INTERVAL_MS; now < 20_000; now += DRAIN_INTERVAL_MS) {
    if (schedule.isDue(now, scans.at(-1)!, isBusy(now))) scans.push(now)
  }
  return scans
}

const gapsFrom = (scans: number[], from: number, to = Infinity): number[] => [
  ...new Set(scans.flatMap((at, i) => (at > from && at < to ? at - scans[i - 1]! : []))),
]

it('scans a new job twice a second, and a quiet one once', () => {
  const scans = scansOf(scratch('disk'))
  expect([gapsFrom(scans, 0, 5000), gapsFrom(scans, 7000)]).toEqual([[480], [960]])
})

it.each(['a new file', 'other work'])('scans twice a second again after %s', (cause) => {
  const shm = scratch('disk')
  const scans = scansOf(shm, (now) => {
    if (now === 12_000 && cause === 'a new file') utimesSync(shm, 1, 1)
    return now === 12_000 && cause === 'other work'
  })
  expect(scans.find((at) => at >= 12_000)).toBeLessThanOrEqual(12_240)
  expect([gapsFrom(scans, 12_240, 17_000), gapsFrom(scans, 18_000)]).toEqual([[480], [960]])
})

it('is never quiet without the shared-memory directory', () => {
  expect(gapsFrom(scansOf(join(scratch('disk'), 'missing')), 0)).toEqual([480])
})

it('finds a journal on the disk of a quiet job once, before its owner would start another agent', () => {
  const place = makePlace()
  onTestFinished(() => place.remove())
  const [{ meeting }, disk, notes] = [place.options, join(place.root, 'pending'), new Notes()]
  mkdirSync(disk, { mode: 0o700 })
  let now = 0
  const arrivals = new Arrivals({ directories: [place.shm, disk], job: meeting, now: () => now })
  arrivals.take(meeting, notes)
  const onDisk = new Owner({ ...place, options: { ...place.options, env: { RANKZERO_SHM_DIR: disk } } })
  const inMemory = new Owner(place)
  const found: [string, number][] = []
  for (now = 960; now < 10_000; now += 960) {
    for (const reader of arrivals.take(meeting, notes, true)) {
      found.push([reader.origin.instance, now])
      reader.close()
    }
  }
  for (const owner of [onDisk, inMemory]) owner.end()
  expect(found).toEqual([
    [inMemory.instance, 960],
    [onDisk.instance, expect.toSatisfy((at: number) => at > 960 && at < BEAT_STALE_MS - 960)],
  ])
})
