/** The lines of one `file_stream` request, at their offsets in the server's files. Pure. */
import { WANDB_REQUEST_CHARS } from '../limits.ts'
import type { Line } from './core-history.ts'

export const STREAMS = ['history', 'events', 'console'] as const
export type Stream = (typeof STREAMS)[number]
export type LineCounts = Record<Stream, number>

const FILE_NAMES: Readonly<Record<Stream, string>> = {
  history: 'wandb-history.jsonl',
  events: 'wandb-events.jsonl',
  console: 'output.log',
}

interface Part {
  stream: Stream
  offset: number
  lines: Line[]
}

export type Chunk = Part[]

export const noLines = (): LineCounts => ({ history: 0, events: 0, console: 0 })

export const pointsOf = (lines: readonly Line[]): number => lines.reduce((sum, { points }) => sum + points, 0)

/** The field `files` of a request; absent if it would be empty. */
export function filesOf(chunk: Chunk, summary: string | null): { files?: object } {
  const files = chunk.map(({ stream, offset, lines }): [string, object] => [
    FILE_NAMES[stream],
    { offset, content: lines.map(({ text }) => text) },
  ])
  if (summary !== null) files.push(['wandb-summary.json', { offset: 0, content: [summary] }])
  return files.length === 0 ? {} : { files: Object.fromEntries(files) }
}

/** Smaller chunks with the same lines at the same offsets. Null for a single line. */
export function split(chunk: Chunk): Chunk[] | null {
  const [part, ...others] = chunk
  if (others.length > 0) return chunk.map((one) => [one])
  if (part === undefined || part.lines.length < 2) return null
  const { stream, offset, lines } = part
  const half = Math.ceil(lines.length / 2)
  return [
    [{ stream, offset, lines: lines.slice(0, half) }],
    [{ stream, offset: offset + half, lines: lines.slice(half) }],
  ]
}

/** Splits it until each chunk fits a request. */
export function fitted(chunk: Chunk): Chunk[] {
  const chars = chunk.flatMap(({ lines }) => lines).reduce((sum, { text }) => sum + text.length, 0)
  if (chars === 0) return []
  return (chars > WANDB_REQUEST_CHARS ? split(chunk) : null)?.flatMap(fitted) ?? [chunk]
}
