/** Writes the checkpoints of the backends' streams (derived/checkpoints.ts), and decides which ones stay. */
import { serialize } from 'node:v8'
import { isOfEntries } from '../backend/index.ts'
import { LARGE_JOB_RANKS } from '../base/limits.ts'
import { CHECKPOINTS, readCursors, type Checkpoint } from '../derived/checkpoints.ts'
import { openDerived } from '../derived/index.ts'
import { Places, type RowCursor } from '../query/streams/core-places.ts'
import { CountsStream, type CountsCursor } from '../query/streams/counts-stream.ts'
import { countEntry, newEntryCursor, type EntryCursor } from '../query/streams/entry-reader.ts'
import { newSystemCursor, samplesOf, type SystemCursor } from '../query/streams/system-reader.ts'
import type { TextCursor } from '../query/streams/text-reader.ts'
import { Texts } from '../query/streams/texts.ts'
import { DamagedDerivedFile, type Part, type Pass } from './part.ts'

interface Cursors {
  rows: RowCursor
  /** Null, like `entries`: dropped, because it grows with the processes and no backend needs it. */
  texts: TextCursor | null
  systems: SystemCursor
  counts: CountsCursor
  entries: EntryCursor | null
}

/** No sender starts after this many items, so none uses a cursor that was dropped. */
const NEVER = Number.MAX_SAFE_INTEGER

export const checkpointsPart: Part<Checkpoint[]> = {
  key: CHECKPOINTS,
  begin(pass, previous) {
    const { state } = pass
    const saved = previous === null ? null : cursorsOf(pass, previous.at(-1)!)
    const places = new Places(state.inside().metrics, saved?.rows)
    const texts = saved?.texts === null ? null : new Texts(saved?.texts.payloads)
    let textCount = saved?.texts?.n ?? 0
    const systems = saved?.systems ?? newSystemCursor()
    const counts = new CountsStream(state, saved?.counts)
    const entries = saved === null ? newEntryCursor() : saved.entries
    return {
      rows: (group, merge) => places.take(group, merge),
      after(entry, batch) {
        places.endEntry()
        systems.n += samplesOf(systems, entry, batch).length
        if (entries !== null) countEntry(entries, entry, batch)
        // Most entries are batches of values alone, which change neither texts nor counts.
        if (batch?.payloads.length === 0 && !counts.isOver()) return
        textCount += [...(texts?.take(entry, batch) ?? [])].length
        counts.skip(entry, batch)
      },
      finish() {
        const { pos, archives, standings } = state
        const isSmall = archives.all.length === 0 && state.worldSize() <= LARGE_JOB_RANKS
        const hasTexts = texts !== null && (isSmall || standings.size > 0)
        const cursors: Cursors = {
          rows: places.cursor,
          texts: hasTexts ? { n: textCount, payloads: { ...texts.save(), pos } } : null,
          systems,
          counts: counts.save(),
          entries: isSmall || [...standings.keys()].some(isOfEntries) ? entries : null,
        }
        const file = pass.write(`derived/streams-${pos}.bin`, serialize(cursors))
        const rows = state.inside().stream!.next - 1
        const items = {
          rows,
          texts: cursors.texts?.n ?? NEVER,
          systems: systems.n,
          counts: counts.n,
          entries: cursors.entries?.n ?? NEVER,
        }
        const all = [...(previous ?? []), { ...file, pos, items }]
        // A backend without a standing has received nothing, and starts from the first entry.
        return state.standings.size > 0 ? thinned(all) : all.slice(-2)
      },
    }
  },
}

function cursorsOf({ ledger }: Pass, checkpoint: Checkpoint): Cursors {
  const cursors = readCursors<Cursors>(openDerived(ledger)!, checkpoint)
  if (cursors === null) throw new DamagedDerivedFile(checkpoint.file)
  return cursors
}

/**
 * Keeps a logarithmic number of checkpoints, denser toward the end. Wherever a backend stands, even halfway
 * through catching up, it replays at most one pass or as many entries as it still has to send.
 */
export function thinned<T extends { pos: number }>(all: readonly T[]): T[] {
  const end = all.at(-1)!.pos
  const kept = all.slice(-2)
  for (let i = all.length - 3; i >= 0; i--) {
    const [older, newer] = [all[i - 1]?.pos ?? 0, kept[0]!.pos]
    if (newer - older > end - newer) kept.unshift(all[i]!)
  }
  return kept
}
