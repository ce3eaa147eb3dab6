import { open, rename, rm, writeFile } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { contentOf, isThere, type Content } from '../../artifact/index.ts'
import { COUNTS_OPEN_CHARS_MAX } from '../../artifact/limits.ts'
import { ARCHIVE_CONTENT_BYTES_MAX, ARCHIVE_FILES_MAX, COMET_ARCHIVE_CHARS } from './limits.ts'

/** Files of an archive, by name. One for each asset: `comet upload` deletes a file when it has sent it. */
export class Members {
  /** Of the store. */
  readonly parent: string
  readonly contents = new Map<string, Content>()
  /** Those that are in no store. */
  readonly texts = new Map<string, string>()
  private textChars = 0
  private bytes = 0

  constructor(parent: string) {
    this.parent = parent
  }

  /** Its name in the archive; '' for a reference, which needs no room. Null: it stays out. */
  add(content: Content | null): string | null {
    if (content === null) return ''
    const name = this.nextName(content.sha256)
    const fits = name !== null && this.bytes + content.size <= ARCHIVE_CONTENT_BYTES_MAX
    if (!fits || !isThere(this.parent, content)) return null
    this.bytes += content.size
    this.contents.set(name, content)
    return name
  }

  /** As `add`. They are held in memory until the archive is written. */
  addText(sha256: string, text: string): string | null {
    const name = this.nextName(sha256)
    if (name === null || this.textChars + text.length > COUNTS_OPEN_CHARS_MAX) return null
    this.textChars += text.length
    this.texts.set(name, text)
    return name
  }

  private nextName(sha256: string): string | null {
    const count = this.contents.size + this.texts.size
    return count < ARCHIVE_FILES_MAX ? `${sha256}-${count}` : null
  }
}

/** Replaces the archive at `path`; one that is cut short has another name, and goes. */
export async function writeArchive(
  path: string, experiment: string, lines: AsyncIterable<string>, members: Members,
): Promise<void> {
  const unfinished = `${path}.part`
  function* entries(): Generator<ZipEntry> {
    yield ['experiment.json', [Buffer.from(experiment)]]
    // Reading the lines fills `members`.
    yield ['messages.json', chunksOf(lines)]
    for (const [name, content] of members.contents) yield [name, contentOf(members.parent, content)]
    for (const [name, text] of members.texts) yield [name, [Buffer.from(text)]]
  }
  try {
    await writeZip(unfinished, entries())
    await rename(unfinished, path)
  } catch (error) {
    await rm(unfinished, { force: true })
    throw error
  }
}

type ZipEntry = readonly [name: string, chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>]

/** Takes the next entry only after the previous one was read. The file is durable when this resolves. */
async function writeZip(path: string, entries: Iterable<ZipEntry>): Promise<void> {
  const { ZipFile } = (await import('yazl')).default
  const zip = new ZipFile()
  const output = zip.outputStream as Readable
  zip.on('error', (error: Error) => output.destroy(error))
  // With a fixed date, the same content gives the same file.
  const options = { mtime: new Date(1980, 0, 1), forceDosTimestamp: true, mode: 0o100644 }
  const file = await open(path, 'w')
  let input: Readable | undefined
  const feed = async (): Promise<void> => {
    for (const [name, chunks] of entries) {
      input = Readable.from(chunks, { objectMode: false })
      zip.addReadStream(input, name, options)
      await finished(input)
    }
    zip.end()
  }
  try {
    await Promise.all([feed(), writeFile(file, output)])
    await file.sync()
  } finally {
    input?.destroy()
    output.destroy()
    await file.close()
  }
}

/** Many short lines at once. */
async function* chunksOf(lines: AsyncIterable<string>): AsyncGenerator<Buffer> {
  let text = ''
  for await (const line of lines) {
    text += line
    if (text.length < COMET_ARCHIVE_CHARS) continue
    yield Buffer.from(text)
    text = ''
  }
  yield Buffer.from(text)
}
