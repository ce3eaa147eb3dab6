/**
 * Small files, many at a time. What takes long is that each is durable before it has its name: a disk that is
 * asked for a hundred at once takes little longer than for one.
 */
import { createHash } from 'node:crypto'
import { closeSync, fsyncSync, openSync } from 'node:fs'
import { open, readFile, rename, rm } from 'node:fs/promises'
import { temporaryPath } from '../../base/temporary.ts'
import { contentPath, makeStore, renew, type Content } from '../index.ts'
import { modesOf, setContentMode } from './sharing.ts'

/** In order. Nothing of it is to be larger than memory has room for, all together. @throws as keep. */
export async function keepSmall(parent: string, paths: readonly string[]): Promise<Content[]> {
  const store = makeStore(parent)
  const mode = modesOf(store).content
  const kept = await Promise.allSettled(paths.map((path) => keepOne(parent, store, path, mode)))
  const directory = openSync(store, 'r')
  fsyncSync(directory)
  closeSync(directory)
  // Only now: whoever hears of an error may go, and leaves nothing half done.
  return kept.map((one) => {
    if (one.status === 'rejected') throw one.reason
    return one.value
  })
}

async function keepOne(parent: string, store: string, path: string, mode: number): Promise<Content> {
  const bytes = await readFile(path)
  const content = { size: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') }
  if (renew(parent, content)) return content
  const unfinished = temporaryPath(`${store}/`)
  try {
    const out = await open(unfinished, 'wx', mode)
    try {
      await out.writeFile(bytes)
      if (mode !== 0o600) setContentMode(unfinished, contentPath(parent, content))
      await out.sync()
    } finally {
      await out.close()
    }
    await rename(unfinished, contentPath(parent, content))
    return content
  } catch (error) {
    await rm(unfinished, { force: true })
    throw error
  }
}
