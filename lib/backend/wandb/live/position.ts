/** How far live delivery has come: `position.json`, beside the run file. Later releases must read it. */
import { readFileSync } from 'node:fs'
import { open, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { syncNames } from '../../append-file.ts'
import { LOG_HEAD } from '../core-log.ts'
import { noLines, type Chunk, type LineCounts } from './core-chunks.ts'
import { emptyHistory, fromFormat1, type HistoryOfFormat1, type SavedHistory } from './core-saved-history.ts'
import type { RunPath, StoredLines } from './server.ts'

export interface Position {
  format: 2
  /** The first byte of the run file that is not read. */
  at: number
  /** The records before this byte are read for the second time, for their history alone. */
  repeatsTo: number
  history: SavedHistory
  /** The number of the next line that the file gives, and how many the server had without this position. */
  offsets: LineCounts
  found: LineCounts
  /** The `_step` of the last of the found history lines. */
  foundStep: number
  /** The records from `at` up to the next closing summary were given to `wandb sync`. */
  isUploaded: boolean
  /** Requests that the server has not confirmed. The first may have been sent. */
  queue: Chunk[]
  /** A request with lines was confirmed, or its outcome is unknown. */
  mayHaveLines: boolean
  /** Confirmed points. */
  points: number
  /** How many assets were read. */
  assets: number
  /** Files to upload, and uploaded files to announce. */
  files: string[]
  uploaded: string[]
  /** Null until the server has the run. */
  path: RunPath | null
  /** Replaces the ID of a run that was deleted in W&B. */
  id?: string
  /** The number of the last alert that was sent or refused. */
  alert?: number
  /** The last JSON of each variable and metadata file. Only changes are sent, so edits in W&B stay. */
  told: Record<string, string>
  /** The SHA-256 of the last summary. */
  summary: string
  /** The final status that the server knows, if no request has followed it. */
  ended: string | null
}

export const positionPath = (dir: string): string => join(dir, 'position.json')

export const firstPosition = (): Position => ({
  format: 2,
  at: LOG_HEAD.length,
  repeatsTo: 0,
  history: emptyHistory(),
  offsets: noLines(),
  found: noLines(),
  foundStep: -1,
  isUploaded: false,
  queue: [],
  mayHaveLines: false,
  points: 0,
  assets: 0,
  files: [],
  uploaded: [],
  path: null,
  told: {},
  summary: '',
  ended: null,
})

export const hasLines = ({ counts }: StoredLines): boolean => Object.values(counts).some((count) => count > 0)

/** In place of a lost position. The file gives the same lines again, and the server has the first ones. */
export const recoveredPosition = (stored: StoredLines): Position => ({
  ...firstPosition(),
  found: stored.counts,
  foundStep: stored.lastStep,
  mayHaveLines: hasLines(stored),
})

/** After `wandb sync`, whose history lines need not be those of live delivery. */
export const positionAfterUpload = ({ counts, lastStep }: StoredLines): Position => ({
  ...firstPosition(),
  history: emptyHistory(lastStep),
  offsets: { ...noLines(), history: counts.history },
  found: counts,
  isUploaded: true,
  mayHaveLines: true,
})

/** Null if it is missing or damaged. */
export function readPosition(dir: string): Position | null {
  try {
    const stored = JSON.parse(readFileSync(positionPath(dir), 'utf8')) as {
      format?: unknown
      history?: unknown
    }
    if (stored.format !== 1) return stored.format === 2 ? (stored as Position) : null
    return {
      ...firstPosition(),
      ...stored,
      format: 2,
      history: fromFormat1(stored.history as HistoryOfFormat1),
    }
  } catch {
    return null
  }
}

/** Not `writeJson`, which would block the aggregator for two syncs every few seconds. */
export async function writePosition(dir: string, position: Position): Promise<void> {
  const [path, text] = [positionPath(dir), JSON.stringify(position)]
  const file = await open(`${path}.new`, 'w')
  try {
    await file.writeFile(text)
    await file.datasync()
  } finally {
    await file.close()
  }
  await rename(`${path}.new`, path)
  await syncNames(path, path)
}
