/** Writes the index of rare entries (derived/positions.ts). */
import { greatest, least } from '../base/extremes.ts'
import type { Bundle } from '../derived/bundles.ts'
import { openDerived } from '../derived/index.ts'
import {
  FREQUENT_NOTES,
  payloadTopic,
  POSITIONS,
  readGaps,
  type Gaps,
  type PositionsFile,
  type Topic,
} from '../derived/positions.ts'
import type { Entry } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import type { Batch } from '../state/types.ts'
import { BundleWriter, withBundle } from './bundles.ts'
import { PASS_ENTRIES, POSITIONS_FILE_BYTES } from './limits.ts'
import { DamagedDerivedFile, type Part, type Pass } from './part.ts'

export const positionsPart: Part<PositionsFile[]> = {
  key: POSITIONS,
  begin(pass, previous) {
    const files = [...(previous ?? [])]
    const extended =
      (files.at(-1)?.bytes ?? Infinity) < POSITIONS_FILE_BYTES * (pass.size.entries / PASS_ENTRIES)
        ? files.pop()
        : undefined
    const gaps = extended === undefined ? {} : gapsOf(pass, extended)
    const lasts = new Map<Topic, number>()
    return {
      after(entry, batch) {
        for (const topic of topicsOf(entry, batch, pass.state)) {
          const list = (gaps[topic] ??= [])
          const last = lasts.get(topic) ?? list.reduce((sum, gap) => sum + gap, 0)
          if (entry.pos > last) list.push(entry.pos - last)
          lasts.set(topic, entry.pos)
        }
      },
      finish() {
        const first = extended?.first ?? pass.from
        const file = pass.write(`derived/positions-${first}.json`, Buffer.from(JSON.stringify(gaps)))
        files.push({ ...file, first, last: pass.state.pos, topics: Object.keys(gaps) as Topic[] })
        return withBundle(pass, files, (due: readonly PositionsFile[]) => ({
          bundle: merged(pass, due),
          count: due.length,
        }))
      },
    }
  },
}

function merged(pass: Pass, files: readonly PositionsFile[]): PositionsFile & Bundle {
  const [first, last] = [least(files.map((file) => file.first)), greatest(files.map((file) => file.last))]
  const out = new BundleWriter(pass, `derived/positions-${first}.bin`)
  for (const file of files) out.add(file, pass.read(file))
  return { ...out.finish(), first, last, topics: [...new Set(files.flatMap(({ topics }) => topics))] }
}

function gapsOf({ ledger }: Pass, file: PositionsFile): Gaps {
  const gaps = readGaps(openDerived(ledger)!, file)
  if (gaps === null) throw new DamagedDerivedFile(file.file)
  return gaps
}

function topicsOf(entry: Entry, batch: Batch | null, { roster }: State): Topic[] {
  if (entry.type === 'note') {
    return FREQUENT_NOTES.some((kind) => kind === entry.kind) ? [] : [`note:${entry.kind}` as Topic]
  }
  const topics = batch?.payloads.map(({ kind }) => payloadTopic(kind)) ?? []
  if (batch !== null && batch.unmatched.length > 0) topics.push('unmatched')
  if (roster.get(entry.instance)?.unpack().origin.role === 'agent') topics.push('agent')
  return topics
}
