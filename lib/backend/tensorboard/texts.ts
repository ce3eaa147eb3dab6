import { TENSORBOARD_BATCH_BYTES, TENSORBOARD_TEXT_AGE_MS, TENSORBOARD_TEXT_LINES } from './limits.ts'
import type { AppendFile } from '../append-file.ts'
import type { StreamText, Writer } from '../port.ts'
import { textRecord } from './core-events.ts'

/** By the tag under which the page has them. */
const TAGS = { said: 'texts', printed: 'output' } as const

type Line = Pick<StreamText, 'n' | 'rank' | 'line'> & { of: keyof typeof TAGS }

/** What ranks say or print: the lines of a batch are one piece of text there, each with its rank. */
export const textWriter = (file: AppendFile): Writer<StreamText> => ({
  can: {
    rowsMax: TENSORBOARD_TEXT_LINES, bytesMax: TENSORBOARD_BATCH_BYTES, ageMs: TENSORBOARD_TEXT_AGE_MS,
    amends: true,
  },
  encode({ n, rank, stream, line }) {
    const told: Line = { n, rank, line, of: stream === null ? 'said' : 'printed' }
    return { data: Buffer.from(`${JSON.stringify(told)},`), values: 1 }
  },
  pack(parts, at) {
    const lines = JSON.parse(`[${Buffer.concat(parts).toString().slice(0, -1)}]`) as Line[]
    return Buffer.concat(Object.entries(TAGS).map(([of, tag]) => {
      const own = lines.filter((line) => line.of === of)
      return own.length === 0 ? new Uint8Array() : textRecord(at, own[0]!.n, tag, markdownOf(own))
    }))
  },
  open: (cursor) => file.open(cursor),
  write: (bytes) => file.write(bytes),
  end: () => file.close(),
})

/** Code by its indent, so that nothing in a line is markup. */
const markdownOf = (lines: readonly Line[]): string =>
  lines.map(({ rank, line }) => `    ${rank}: ${line.replaceAll('\n', '\n    ')}`).join('\n')
