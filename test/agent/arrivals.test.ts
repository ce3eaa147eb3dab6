import { expect, it, onTestFinished } from 'vitest'
import { Arrivals } from '../../lib/agent/arrivals.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { UplinkCore, type UplinkEvent } from '../../lib/agent/uplink/core-uplink.ts'
import { makePlace, Owner } from './place.ts'

it.each(['abc', 'bac', 'cba'])(
  'announces the first of the launches %s that ended between two scans',
  (ids) => {
    const place = makePlace()
    onTestFinished(() => place.remove())
    const launches = ids
      .split('')
      .map((id, i) => new Owner(place, { instance: id.repeat(32), startedAt: 1000 + i }))
    for (const one of launches) one.end()
    const core = new UplinkCore(() => 0)
    const connect: UplinkEvent[] = [
      { type: 'found', instance: 'supervisor', rank: -1, startedAt: 0, dead: false },
      { type: 'head', at: 'here' },
      { type: 'up', far: false },
    ]
    for (const event of connect) core.handle(event, 0)
    const { meeting } = place.options
    const readers = new Arrivals({ directories: [place.shm], job: meeting, now: () => 0 }).take(
      meeting,
      new Notes(),
    )
    const effects = readers.flatMap(({ origin }) => core.handle({ type: 'found', ...origin, dead: true }, 0))
    for (const reader of readers) reader.close()
    expect(effects).toMatchObject([{ do: 'hello', instances: [{ instance: launches[0]?.instance }] }])
  },
)
