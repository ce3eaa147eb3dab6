/** Chooses the images, sounds and tables that a saved report embeds. */
import { readFileSync } from 'node:fs'
import { count, plural } from '../../base/terminal.ts'
import { assetFile } from './asset.ts'
import { isLinePlot, type MediaFile } from '../model/core-media.ts'
import { filePart, partId, type SavedFacts } from '../model/core-saved.ts'
import { SAVED_MEDIA_FILES_MAX } from '../limits.ts'
import { mayHaveMedia } from './media-route.ts'
import type { RunData } from './run-data.ts'

interface Run {
  id: string
  dir: string
}

/** `age`: how many newer steps the name has. */
async function candidatesOf(data: RunData, run: Run): Promise<{ run: Run; file: MediaFile; age: number }[]> {
  if (!mayHaveMedia(run.dir)) return []
  const { media } = await data.media(run, Infinity)
  return [...media.catalog.files.values()].flatMap((files) =>
    [...Map.groupBy(files, ({ step }) => step).values()]
      .toReversed()
      .flatMap((ofStep, age) => ofStep.map((file) => ({ run, file, age }))),
  )
}

/**
 * Takes the newest step of every name, then the one before, and so on, up to `limitMb` of distinct files.
 * HTML pages stay out: only the server can give them a policy of their own.
 */
export async function savedMedia(
  data: RunData,
  runs: readonly Run[],
  limitMb: number,
): Promise<{ media: SavedFacts['media']; elements: string[] }> {
  const candidates = []
  for (const run of runs) candidates.push(await candidatesOf(data, run))
  // Sections hold line plots, so images must not displace them.
  const all = candidates
    .flat()
    .toSorted((a, b) => a.age - b.age || Number(isLinePlot(b.file)) - Number(isLinePlot(a.file)))
  const files = new Map<string, MediaFile[]>(runs.map(({ id }) => [id, []]))
  const elements = new Map<string, string>()
  const omitted = { large: 0, pages: 0, missing: 0 }
  let [room, taken] = [limitMb * 1e6, 0]
  for (const { run, file } of all) {
    const isNew = !elements.has(file.sha256)
    const fits = taken < SAVED_MEDIA_FILES_MAX && (!isNew || file.size <= room)
    if (file.kind === 'html' || !fits) {
      omitted[file.kind === 'html' ? 'pages' : 'large']++
      continue
    }
    if (isNew) {
      const stored = assetFile(run.dir, { name: file.name, type: file.kind }, file.sha256)
      if (stored?.size !== file.size) {
        omitted.missing++
        continue
      }
      const url = `data:${stored.type};base64,${readFileSync(stored.path, 'base64')}`
      const id = partId(filePart(file.sha256))
      elements.set(file.sha256, `<script type="application/octet-stream" id="${id}">${url}</script>`)
      room -= file.size
    }
    files.get(run.id)!.push(file)
    taken++
  }
  const limit = `${limitMb} MB or ${count(SAVED_MEDIA_FILES_MAX)} files`
  const reasons = [
    omitted.large > 0 && `${count(omitted.large)} over the limit of ${limit} (newer steps are kept first)`,
    omitted.pages > 0 && `${plural(omitted.pages, 'HTML page')} that only the live dashboard shows`,
    omitted.missing > 0 &&
      `${count(omitted.missing)} missing or unreadable in .assets/ beside the run (copy it too)`,
  ].filter((reason) => reason !== false)
  const total = `${count(all.length - taken)} of ${plural(all.length, 'media file')}`
  const text = reasons.length === 0 ? '' : `omits ${total}: ${reasons.join('; ')}`
  return { media: { files: Object.fromEntries(files), omitted: text }, elements: [...elements.values()] }
}
