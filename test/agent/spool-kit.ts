/** What spool.test.ts and spool.long.test.ts share. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach } from 'vitest'
import type { FactsBody } from '../../lib/agent/spool/core-spool.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { Spool } from '../../lib/agent/spool/spool.ts'
import type { Unit } from '../../lib/agent/unit.ts'
import { BatchBuilder } from '../../lib/wire/index.ts'
import { makePlace, valueOf, type Place } from './place.ts'

const places: Place[] = []

export function batch(instance: string, first: number, count: number, names = 1): Unit {
  const builder = new BatchBuilder(instance)
  builder.reset(first)
  for (let seq = first; seq < first + count; seq++) {
    const values = Float64Array.from({ length: names }, (_, i) => valueOf(seq + i))
    builder.values(seq, 0, seq, NaN, 1000 + seq, values, 0, names)
  }
  return { type: 'BATCH', first, last: first + count - 1, body: builder.finish() }
}

export const facts = (seq: number, over: Partial<FactsBody> = {}): FactsBody => ({
  seq,
  logged: seq,
  lost: 0,
  refused: 0,
  departure: null,
  at: 1,
  ...over,
})

class QuietNotes extends Notes {
  readonly lines: string[] = []
  override once(line: string): void {
    this.lines.push(line)
  }
}

export function spoolAt(place: Place): { spool: Spool; notes: QuietNotes } {
  const notes = new QuietNotes()
  const directories = [join(place.options.dir, '.pending')]
  const spool = new Spool({ directories, meeting: place.options.meeting, capBytes: 1 << 30, notes })
  return { notes, spool }
}

export function place(): Place {
  const made = makePlace()
  places.push(made)
  return made
}

export const filesOf = (at: Place): string[] => {
  const directory = join(at.options.dir, '.pending', at.options.meeting)
  return readdirSync(directory)
    .sort()
    .map((name) => join(directory, name))
}

export function registerHooks(): void {
  afterEach(() => places.splice(0).forEach((place) => place.remove()))
}
