import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { spooledOrigin } from '../../agent/spool/spool.ts'
import { messageOf } from '../../base/errors.ts'
import { listJournals, openReader, pendingDirs, shmDir } from '../../journal/index.ts'

/** What waits on this node under one meeting id: journals, or the spool of an agent. */
export interface Leftover {
  meeting: string
  /** Run id, when its processes knew it. */
  run: string | null
  /** Parent of the run directories when it was logged; the run may have been moved since. */
  dir: string
  journals: number
  /** Owners that still live: their agent delivers, not `sync`. */
  live: number
  spooled: boolean
}

export interface Found {
  leftovers: Leftover[]
  /** Files that could not be read, each with its reason. */
  damaged: string[]
}

const MEETING = /^[0-9a-f]{32}$/

/** In shared memory, and where a parent of run directories keeps what waits on disk. */
export function findLeftovers(parents: readonly string[], env: NodeJS.ProcessEnv): Found {
  const found = new Map<string, Leftover>()
  const damaged: string[] = []
  const of = (meeting: string, dir: string): Leftover => {
    const known = found.get(meeting) ?? { meeting, run: null, dir, journals: 0, live: 0, spooled: false }
    found.set(meeting, known)
    return known
  }
  const places = [...new Set(parents.flatMap(pendingDirs))]
  for (const place of [shmDir(env), ...places]) {
    for (const path of list(() => listJournals(place))) {
      try {
        const reader = openReader(path)
        try {
          const { origin } = reader
          const one = of(origin.meeting, origin.dir)
          one.run ??= origin.run
          one.journals++
          if (reader.ownerAlive()) one.live++
        } finally {
          reader.close()
        }
      } catch (error) {
        damaged.push(`${path}: ${messageOf(error)}`)
      }
    }
  }
  for (const place of places) {
    for (const name of list(() => readdirSync(place))) {
      if (!MEETING.test(name) || list(() => readdirSync(join(place, name))).length === 0) continue
      const origin = spooledOrigin(join(place, name))
      const one = of(name, origin?.dir ?? parents[0] ?? '')
      one.spooled = true
      one.run ??= origin?.run ?? null
    }
  }
  return { leftovers: [...found.values()], damaged }
}

/** Whether an agent, of any node that shares one of these parents, has put records of a meeting on disk. */
export const isSpooled = (parents: readonly string[], meeting: string): boolean =>
  parents.flatMap(pendingDirs).some((place) => list(() => readdirSync(join(place, meeting))).length > 0)

/** A directory that is not there holds nothing. */
function list(read: () => string[]): string[] {
  try {
    return read()
  } catch {
    return []
  }
}
