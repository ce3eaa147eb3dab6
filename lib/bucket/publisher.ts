/**
 * Uploads a run's derived files after a pass of the indexer. Each gets a name that no other upload has, so a
 * writer that was replaced cannot overwrite a file of its successor.
 */
import { join } from 'node:path'
import { isBucketRun } from '../base/bucket-dir.ts'
import { parseJson } from '../base/subprocess.ts'
import type { FileIndex, StoredFile } from '../derived/bucket-files.ts'
import { DERIVED_DIRECTORIES, filesIn, isDerivedName } from '../derived/files.ts'
import { encodeManifest, MANIFEST_FILE, readManifest, type Manifest } from '../derived/manifest.ts'
import { encodeRunTable } from '../indexer/run-table.ts'
import { BUCKET_FORMAT, unpack, type Head } from '../ledger/bucket-head.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import { stampOf } from '../ledger/run-directory.ts'
import { editsOf, withEdits } from '../query/edits.ts'
import { S3_OBJECTS_AT_ONCE } from '../s3/limits.ts'
import { mapParallel } from '../s3/parallel.ts'
import { uploadFile } from './attachments.ts'
import { keepIndex } from './downloads.ts'
import { packed, readHead } from './heads.ts'
import { REQUESTS_AT_ONCE, WRITE_TRIES } from './limits.ts'
import { tooManyWriters, type RunStore } from './store.ts'
import type { Writer } from './writer.ts'

type Files = FileIndex['files']

/** Its group is the writer's term. */
const UPLOAD_NAME = /\.(\d+)-[0-9a-f]+-\d+\.\w+$/

function tableOf({ status, edits, term }: Head): Uint8Array | null {
  const edited = status && withEdits(status, edits === null ? null : editsOf(parseJson(edits) ?? {}))
  // With the term in it, a stalled writer's ETag does not match again when the run has its old status again.
  return edited && encodeRunTable(edited, { 'rankzero.term': String(term) })
}

/** `current` is called after the ETag is known, so a table never replaces that of a newer head. */
export async function writeTable(
  store: RunStore,
  run: string,
  current: () => Promise<Head | null>,
): Promise<void> {
  const key = `${run}/run.parquet`
  for (let tries = 0; tries < WRITE_TRIES; tries++) {
    const etag = await store.etagOf(key)
    const head = await current()
    const table = head && tableOf(head)
    if (table === null || (await store.write(key, table, etag)).is === 'written') return
  }
  throw tooManyWriters(store, key)
}

async function filesOf(store: RunStore, { run, index }: Head): Promise<Files> {
  const found = index && (await store.get(`${run}/${index.key}`))
  return (found && unpack<FileIndex>(found.bytes)?.header.files) ?? {}
}

const keysOf = (files: Files): string[] => Object.values(files).map(({ key }) => key)

export class Publisher {
  readonly #writer: Writer
  readonly #commit: () => Promise<Head>
  /** By name: what the bucket has. Null until the first pass. */
  #files: Files | null = null
  /** Objects that are deleted once a committed index does not list them. */
  readonly #objects = new Set<string>()
  #serial = 0
  #stamp = ''
  #table: Uint8Array | null = null
  #isSwept = false

  constructor(writer: Writer, commit: () => Promise<Head>) {
    this.#writer = writer
    this.#commit = commit
  }

  /**
   * @param head The commit that has just been made.
   * @param isLast Also updates the table and deletes leftovers if there was no pass.
   */
  async publish(head: Head, isLast: boolean): Promise<void> {
    const { store, source } = this.#writer
    const path = join(source.dir, MANIFEST_FILE)
    const stamp = stampOf(path)
    if (stamp === this.#stamp && !isLast) return
    const manifest = await whenFetched(() => readManifest(path, source.ledger))
    const isNew = manifest !== null && (isLast || manifest.pos !== head.index?.pos)
    if (isNew && !(await this.#upload(head, manifest, isLast))) return
    if (isNew || isLast) {
      const table = tableOf(head)
      if (table !== null && Buffer.compare(table, this.#table ?? new Uint8Array()) !== 0) {
        await writeTable(store, source.run, this.#commit)
      }
      this.#table = table
    }
    this.#stamp = stamp
  }

  /** After the writer was replaced: deletes its uploads that the successor does not use. */
  async withdraw(): Promise<void> {
    const { store, source } = this.#writer
    const head = (await readHead(store, source.run))?.head?.header
    if (head === undefined) return removeObjects(store, source.run)
    if (this.#objects.size > 0) await this.#deleteOthers(head, await filesOf(store, head))
  }

  /** False if the next pass has replaced a file meanwhile. */
  async #upload(head: Head, manifest: Manifest, isLast: boolean): Promise<boolean> {
    const { store, source } = this.#writer
    const known = (this.#files ??= await filesOf(store, head))
    const before = [...keysOf(known), ...(head.index === null ? [] : [head.index.key])]
    for (const key of before) this.#objects.add(key)
    const keyOf = (name: string): string => {
      const key = name.replace(/(\.\w+)?$/, (end) => `.${head.writer}-${++this.#serial}${end || '.bin'}`)
      this.#objects.add(key)
      return key
    }
    const listed = filesIn(manifest.sections).filter(({ file }) => isDerivedName(file))
    const files: Files = {}
    for (const { file, bytes, crc } of listed) {
      const same = known[file]?.bytes === bytes && known[file].crc === crc ? known[file] : undefined
      files[file] ??= same ?? { key: keyOf(file), bytes, crc }
    }
    const fresh = Object.entries(files).filter(([name, file]) => known[name] !== file)
    const send = async ([name, file]: [string, StoredFile]): Promise<boolean> => {
      const isSent = await uploadFile(store, `${source.run}/${file.key}`, join(source.dir, name), file.crc)
      if (isSent) known[name] = file
      return isSent
    }
    if (fresh.length > 0 || manifest.pos !== head.index?.pos) {
      const text = Buffer.from(encodeManifest(manifest)).toString()
      const index: FileIndex = { format: BUCKET_FORMAT, first: 0, manifest: text, files }
      const [key, bytes] = [keyOf('derived/index.gz'), await packed(index, [])]
      await store.write(`${source.run}/${key}`, bytes)
      // A glob sees a table's old and new files until the old ones are deleted, so those go last.
      for (const isPrivate of [true, false]) {
        const some = fresh.filter(([name]) => name.startsWith('derived/') === isPrivate)
        if ((await mapParallel(some, S3_OBJECTS_AT_ONCE, send)).includes(false)) return false
      }
      this.#writer.index = { key, pos: manifest.pos }
      head = await this.#commit()
      if (isBucketRun(source.dir)) keepIndex(source.dir, index, bytes)
    }
    this.#files = files
    await this.#sweep(head, isLast)
    await this.#deleteOthers(head, files)
    return true
  }

  /** Finds what earlier writers left when they died or were replaced. */
  async #sweep({ run, term }: Head, isLast: boolean): Promise<void> {
    if (term === 1 || (this.#isSwept && !isLast)) return
    const { store } = this.#writer
    const listed = await Promise.all(DERIVED_DIRECTORIES.map((folder) => store.list(`${run}/${folder}/`)))
    for (const { key } of listed.flat()) {
      if (Number(UPLOAD_NAME.exec(key)?.[1]) <= term) this.#objects.add(key.slice(run.length + 1))
    }
    this.#isSwept = true
  }

  async #deleteOthers({ run, index }: Head, files: Files): Promise<void> {
    const kept = new Set([...keysOf(files), index?.key])
    await mapParallel(
      [...this.#objects].filter((key) => !kept.has(key)),
      REQUESTS_AT_ONCE,
      async (key) => {
        await this.#writer.store.delete(`${run}/${key}`)
        this.#objects.delete(key)
      },
    )
  }
}

/** Deletes everything of a run except its head. Tables go first, since their readers do not ask the head. */
export async function removeObjects(store: RunStore, run: string): Promise<void> {
  const keys = (await store.list(`${run}/`)).map(({ key }) => key)
  await mapParallel(keys.reverse(), REQUESTS_AT_ONCE, (key) => store.delete(key))
}
