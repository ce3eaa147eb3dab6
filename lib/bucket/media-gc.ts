/** Deletes media in two steps, as `gc` does in a directory. */
import { S3_UPLOAD_KEEP_MS } from '../artifact/limits.ts'
import { MEDIA_FOLDER } from '../base/bucket-dir.ts'
import { parseJson } from '../base/subprocess.ts'
import { mapParallel } from '../s3/parallel.ts'
import { blobKey, isDigest } from './contents.ts'
import { REQUESTS_AT_ONCE } from './limits.ts'
import type { RunStore } from './store.ts'

export interface MediaGc {
  /** The runs whose media go, besides those of earlier calls. */
  runs: readonly string[]
  /** Digests and sizes, by run. */
  logged: () => Map<string, Map<string, number>>
  graceMs: number
  isDry: boolean
}

const NOTES = `${MEDIA_FOLDER}/unneeded.json`

/** Resolves to the sizes of the files that it has deleted, and of those that wait for their grace period. */
export async function collectMedia(
  store: RunStore,
  gc: MediaGc,
): Promise<Record<'freed' | 'waiting', number[]>> {
  const earlier = parseJson<Record<string, number>>((await store.get(NOTES))?.bytes.toString() ?? '')
  if (!gc.isDry) await store.guard(store.below(MEDIA_FOLDER).abortUploads(store.now() - S3_UPLOAD_KEEP_MS))
  const notes = Object.entries({
    ...Object.fromEntries(gc.runs.map((run) => [run, store.now()])),
    ...earlier,
  })
  if (notes.length === 0) return { freed: [], waiting: [] }
  const [logged, young] = [gc.logged(), notes.filter(([, since]) => store.now() - since < gc.graceMs)]
  const onlyOf = (some: typeof notes): [string, number][] => {
    const going = new Set(some.map(([run]) => run))
    const needed = new Set([...logged].flatMap(([run, files]) => (going.has(run) ? [] : [...files.keys()])))
    const files = new Map([...going].flatMap((run) => [...(logged.get(run) ?? [])]))
    return [...files].filter(([digest]) => isDigest(digest) && !needed.has(digest))
  }
  const due = onlyOf(notes.filter((one) => !young.includes(one)))
  if (!gc.isDry) {
    await mapParallel(due, REQUESTS_AT_ONCE, ([digest]) => store.delete(blobKey(MEDIA_FOLDER, digest)))
    await store.write(NOTES, JSON.stringify(Object.fromEntries(young)))
  }
  return { freed: due.map(([, size]) => size), waiting: onlyOf(young).map(([, size]) => size) }
}
