/**
 * The files of a version as a directory, or nothing.
 *
 * In: files as a manifest has them, and a directory that is empty or not there. Out: the same bytes, each
 * checked against its digest while it is copied.
 * Invariants: no file appears in the directory before all are right; what is written lies below it, since it
 * begins empty, no link is ever made in it, and no path of a manifest leads up (core-files.ts).
 */
import { createHash } from 'node:crypto'
import {
  closeSync, existsSync, mkdirSync, openSync, readdirSync, readlinkSync, readSync, realpathSync, renameSync,
  rmdirSync, rmSync, writeSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { errnoOf, messageOf, RankzeroError } from '../../base/errors.ts'
import { ASSET_CHUNK_BYTES } from '../limits.ts'
import { isTemporary, removeAbandoned, temporaryPath } from '../../base/temporary.ts'
import { bytesOf, whyNoPath, type ArtifactFile } from '../core-files.ts'
import { contentPath, isThere, storeOf, type Content } from '../index.ts'
import { removeStamp, REPAIR } from './usage.ts'

export interface LaidOut {
  /** Absolute. */
  out: string
  files: number
  bytes: number
  /** They have no bytes here. */
  references: ArtifactFile[]
}

/** @throws RankzeroError USAGE (`out`), DAMAGED (a content), OUTPUT (it cannot be written). */
export function layOut(parent: string, files: readonly ArtifactFile[], out: string): LaidOut {
  const staging = new Staging(files, out)
  mustBeThere(parent, staging.own)
  const buffer = Buffer.allocUnsafe(ASSET_CHUNK_BYTES)
  try {
    staging.begin()
    for (const file of staging.own) {
      copy(parent, { size: file.size!, sha256: file.sha256! }, staging.pathOf(file), buffer)
    }
    return staging.finish()
  } catch (error) {
    throw staging.abandon(error)
  }
}

/** As many as Linux follows. */
const LINK_HOPS_MAX = 40

const filling = new Set<string>()

/**
 * A temporary directory that collects the files. A new target is that directory, renamed. An existing target
 * is filled from a directory inside it, since it may be a mount point or a shell's working directory, or
 * have a parent that cannot be written.
 */
export class Staging {
  /** The files that have bytes. */
  readonly own: ArtifactFile[]
  readonly #references: ArtifactFile[]
  readonly #target: string
  /** The target, with a symbolic link followed. */
  readonly #real: string
  readonly #exists: boolean
  readonly #unfinished: string
  readonly #moved: string[] = []

  /** @throws RankzeroError USAGE if `out` is not empty. */
  constructor(files: readonly ArtifactFile[], out: string) {
    this.own = files.filter(({ uri }) => uri === undefined)
    this.#references = files.filter(({ uri }) => uri !== undefined)
    this.#target = resolve(out)
    this.#real = followed(this.#target)
    this.#exists = existsSync(this.#real)
    this.#unfinished = temporaryPath(this.#exists ? `${this.#real}/` : this.#real)
    // Two downloads of one process would both fill a directory, and only one could keep it.
    if (filling.has(this.#target)) {
      throw new RankzeroError('USAGE', `another download is writing to ${this.#target}`,
        'wait for it to finish')
    }
    mustBeFree(this.#target)
  }

  begin(): void {
    filling.add(this.#target)
    mkdirSync(dirname(this.#real), { recursive: true })
    if (!this.#exists) removeAbandoned(this.#real)
    mkdirSync(this.#unfinished)
  }

  /** Makes the directory of the file, and returns where the file is to be written. */
  pathOf(file: ArtifactFile): string {
    mustBeWithin(file)
    const path = join(this.#unfinished, file.path)
    mkdirSync(dirname(path), { recursive: true })
    return path
  }

  finish(): LaidOut {
    filling.delete(this.#target)
    if (this.#exists) this.#moveUp()
    else renameSync(this.#unfinished, this.#real)
    const { own } = this
    return { out: this.#target, files: own.length, bytes: bytesOf(own), references: this.#references }
  }

  #moveUp(): void {
    // Another process may have filled it meanwhile.
    mustBeFree(this.#target)
    for (const name of readdirSync(this.#unfinished)) {
      renameSync(join(this.#unfinished, name), join(this.#real, name))
      this.#moved.push(join(this.#real, name))
    }
    rmdirSync(this.#unfinished)
  }

  /** Removes what was written, and returns the error to throw. */
  abandon(cause: unknown): RankzeroError {
    filling.delete(this.#target)
    for (const path of [this.#unfinished, ...this.#moved]) {
      if (existsSync(path)) rmSync(path, { recursive: true, force: true })
    }
    if (cause instanceof RankzeroError) return cause
    const why = `cannot write ${this.#target}: ${messageOf(cause)}; no files were kept`
    return new RankzeroError('OUTPUT', why, 'free disk space, or choose another directory', { cause })
  }
}

function mustBeWithin({ path }: ArtifactFile): void {
  const why = whyNoPath(path)
  if (why === null) return
  throw new RankzeroError('DAMAGED', `the version contains a path outside the target directory: ${why}`,
    'do not use this version')
}

/** Also follows a link whose target does not exist yet. A loop is left for `mustBeFree` to report. */
function followed(path: string, hops = 0): string {
  try {
    if (hops === LINK_HOPS_MAX) return path
    return followed(resolve(realpathSync(dirname(path)), readlinkSync(path)), hops + 1)
  } catch {
    return path
  }
}

/** A new ext4 volume has `lost+found`, and a killed download leaves its temporary directory. */
function mustBeFree(target: string): void {
  let what: string
  try {
    removeAbandoned(`${target}/`)
    if (readdirSync(target).every((name) => name === 'lost+found' || isTemporary(name))) return
    what = 'it is not empty'
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return
    what = messageOf(error)
  }
  throw new RankzeroError('USAGE', `cannot download to ${target}: ${what}`,
    'choose a directory that is empty or does not exist')
}

function mustBeThere(parent: string, files: readonly ArtifactFile[]): void {
  const missing = files.filter(({ size, sha256 }) => !isThere(parent, { size: size!, sha256: sha256! }))
  const [first] = missing
  if (first === undefined) return
  const more = missing.length > 1 ? ` and ${missing.length - 1} others` : ''
  throw new RankzeroError('DAMAGED', `the content of ${first.path}${more} is missing from ${parent}/.assets`,
    `copy .assets/${first.sha256} from the node of rank ${first.rank}, which logged it`)
}

function copy(parent: string, content: Content, path: string, buffer: Buffer): void {
  const source = contentPath(parent, content)
  const from = openSync(source, 'r')
  const to = openSync(path, 'wx')
  try {
    const hash = createHash('sha256')
    let size = 0
    for (let count = 1; count > 0; size += count) {
      count = readSync(from, buffer, 0, buffer.length, null)
      hash.update(buffer.subarray(0, count))
      for (let done = 0; done < count;) done += writeSync(to, buffer, done, count - done)
    }
    if (size === content.size && hash.digest('hex') === content.sha256) return
    removeStamp(storeOf(parent), content.sha256)
    throw new RankzeroError('DAMAGED', `the content of ${source} does not match its digest`, REPAIR)
  } finally {
    closeSync(from)
    closeSync(to)
  }
}
