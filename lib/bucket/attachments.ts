/** Plain files of a run: its patches, and the output that `--nproc` saves. */
import { createHash } from 'node:crypto'
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { errnoOf } from '../base/errors.ts'
import { temporaryPath } from '../base/temporary.ts'
import { consolePath } from '../ledger/run-paths.ts'
import { S3_OBJECTS_AT_ONCE } from '../s3/limits.ts'
import { mapParallel } from '../s3/parallel.ts'
import { PIECE_BYTES } from './limits.ts'
import type { RunStore } from './store.ts'

const PATCH = /^changes-\w+\.patch$/
const CONSOLE = /^console\/(?:\w[\w.-]*\/){0,2}(?:rank-\d+\.log|collapsed\.jsonl)$/

export const patchesIn = (dir: string): string[] => readdirSync(dir).filter((name) => PATCH.test(name))

/** The files of the TensorBoard and JSONL backends. Each machine writes them from the start of the run. */
export function backendFilesIn(dir: string): string[] {
  const root = join(dir, 'tensorboard')
  const names = existsSync(root) ? readdirSync(root, { recursive: true, encoding: 'utf8' }) : []
  return [
    'rows.jsonl',
    ...names.filter((name) => name.includes('tfevents')).map((name) => `tensorboard/${name}`),
  ]
}

export function consoleFilesIn(dir: string): string[] {
  const root = consolePath(dir)
  const names = existsSync(root) ? readdirSync(root, { recursive: true, encoding: 'utf8' }) : []
  return names.map((name) => `console/${name}`).filter((name) => CONSOLE.test(name))
}

/** Uploads a file as it is when it is opened. False if it is missing or does not have the checksum. */
export async function uploadFile(store: RunStore, key: string, path: string, crc?: number): Promise<boolean> {
  const file = await open(path, 'r').catch((error: unknown) => {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  })
  if (file === null) return false
  try {
    const { size } = await file.stat()
    const chunks = async function* (): AsyncGenerator<Buffer> {
      for (let at = 0; at < size; at += PIECE_BYTES) {
        const piece = Buffer.alloc(Math.min(PIECE_BYTES, size - at))
        await file.read(piece, 0, piece.length, at)
        yield piece
      }
    }
    const hash = createHash('sha256')
    let found = 0
    for await (const piece of chunks()) {
      hash.update(piece)
      found = crc32(piece, found)
    }
    if (found !== (crc ?? found)) return false
    await store.write(key, { length: size, sha256: hash.digest('hex'), chunks })
    return true
  } finally {
    await file.close()
  }
}

/** The file appears whole or not at all. False if the object is missing or does not have the digest. */
export async function downloadFile(
  store: RunStore,
  key: string,
  path: string,
  sha256?: string,
  onBytes?: (length: number) => void,
): Promise<boolean> {
  mkdirSync(dirname(path), { recursive: true })
  const [draft, hash] = [temporaryPath(`${dirname(path)}/`), createHash('sha256')]
  const fd = openSync(draft, 'wx')
  try {
    const isFound = await store.download(key, (piece) => {
      hash.update(piece)
      writeFileSync(fd, piece)
      onBytes?.(piece.length)
    })
    if (!isFound || (sha256 !== undefined && hash.digest('hex') !== sha256)) return false
    renameSync(draft, path)
    return true
  } finally {
    closeSync(fd)
    rmSync(draft, { force: true })
  }
}

/** Downloads those that `dir` lacks. */
export async function fetchAttachments(store: RunStore, run: string, dir: string): Promise<void> {
  const listed = await Promise.all(['changes-', 'console/'].map((start) => store.list(`${run}/${start}`)))
  const names = listed.flat().map(({ key }) => key.slice(run.length + 1))
  const wanted = names.filter(
    (name) => (PATCH.test(name) || CONSOLE.test(name)) && !existsSync(join(dir, name)),
  )
  await mapParallel(wanted, S3_OBJECTS_AT_ONCE, (name) =>
    downloadFile(store, `${run}/${name}`, join(dir, name)),
  )
}
