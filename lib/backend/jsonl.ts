import { jsonLine } from '../record/row.ts'
import { JSONL_BATCH_BYTES, JSONL_BATCH_ROWS, OUTBOX_AGE_MS } from './limits.ts'
import { AppendFile } from './append-file.ts'
import type { SeriesRow } from './core-series.ts'
import type { Backend } from './port.ts'

/**
 * `jsonl`: one file per run, a line per row as `rankzero export` has it, in the order in which rows closed; a
 * row that is amended later comes again, and its last line holds. `rewoundTo` marks a rewind.
 */
export function jsonlBackend(path: string): Backend {
  const file = new AppendFile(path)
  return {
    name: 'jsonl',
    announce() {},
    status: () => true,
    rows: {
      can: { rowsMax: JSONL_BATCH_ROWS, bytesMax: JSONL_BATCH_BYTES, ageMs: OUTBOX_AGE_MS, amends: true },
      encode: ({ row, replacement }: SeriesRow) =>
        ({ data: Buffer.from(jsonLine({ ...row, rewoundTo: replacement?.rewoundTo })), values: 1 }),
      pack: (parts) => Buffer.concat(parts),
      open: (cursor) => file.open(cursor),
      write: (bytes) => file.write(bytes),
      end: () => file.close(),
    },
  }
}
