/**
 * The files of a version as a directory, or nothing.
 *
 * In: files as a manifest has them, and a directory that is empty or not there. Out: the same bytes, each
 * checked against its digest while it is copied.
 * Invariants: the directory is there when all of it is right, by one rename; what is written lies below it,
 * since it begins empty, no link is ever made in it, and no path of a manifest leads up (core-files.ts).
 */
import { createHash } from 'node:crypto'
import {
  closeSync, mkdirSync, openSync, readdirSync, readSync, renameSync, rmSync, writeSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { errnoOf, messageOf, RankzeroError } from '../errors.ts'
import { ASSET_CHUNK_BYTES } from '../limits-asset.ts'
import { removeAbandoned, temporaryPath } from '../temporary.ts'
import { bytesOf, whyNoPath, type ArtifactFile } from './core-files.ts'
import { contentPath, isThere, type Content } from './index.ts'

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

const filling = new Set<string>()

/** A directory beside the target, which gets the name of the target when all files are in it. */
export class Staging {
  /** The files that have bytes. */
  readonly own: ArtifactFile[]
  readonly #references: ArtifactFile[]
  readonly #target: string
  readonly #unfinished: string

  /** @throws RankzeroError USAGE if `out` is not empty. */
  constructor(files: readonly ArtifactFile[], out: string) {
    this.own = files.filter(({ uri }) => uri === undefined)
    this.#references = files.filter(({ uri }) => uri !== undefined)
    this.#target = resolve(out)
    this.#unfinished = temporaryPath(this.#target)
    mustBeFree(this.#target)
    // Two downloads of one process would both fill a directory, and only one could keep it.
    if (filling.has(this.#target)) {
      throw new RankzeroError('USAGE', `${this.#target} is being filled by another call`, 'wait for it')
    }
  }

  begin(): void {
    filling.add(this.#target)
    mkdirSync(dirname(this.#target), { recursive: true })
    removeAbandoned(this.#target)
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
    renameSync(this.#unfinished, this.#target)
    const { own } = this
    return { out: this.#target, files: own.length, bytes: bytesOf(own), references: this.#references }
  }

  /** Removes what was written, and returns the error to throw. */
  abandon(cause: unknown): RankzeroError {
    filling.delete(this.#target)
    rmSync(this.#unfinished, { recursive: true, force: true })
    if (cause instanceof RankzeroError) return cause
    const why = `${this.#target} could not be written: ${messageOf(cause)}; nothing of it is there`
    return new RankzeroError('OUTPUT', why, 'make room, or name another directory', { cause })
  }
}

function mustBeWithin({ path }: ArtifactFile): void {
  const why = whyNoPath(path)
  if (why === null) return
  throw new RankzeroError('DAMAGED', `the version has a path that leads out of it: ${why}`, 'do not use it')
}

function mustBeFree(target: string): void {
  let what: string
  try {
    if (readdirSync(target).length === 0) return
    what = 'is not empty'
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return
    what = messageOf(error)
  }
  throw new RankzeroError('USAGE', `${target} cannot be filled: ${what}`,
    'name a directory that is empty or not there')
}

function mustBeThere(parent: string, files: readonly ArtifactFile[]): void {
  const missing = files.filter(({ size, sha256 }) => !isThere(parent, { size: size!, sha256: sha256! }))
  const [first] = missing
  if (first === undefined) return
  const more = missing.length > 1 ? ` and ${missing.length - 1} others` : ''
  throw new RankzeroError('DAMAGED', `the content of ${first.path}${more} is not in ${parent}/.assets`,
    `rank ${first.rank} had it: copy .assets/${first.sha256} from its node`)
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
    throw new RankzeroError('DAMAGED', `${source} does not have the bytes of its name`,
      'take it from a copy of this directory, or from the node that has logged it')
  } finally {
    closeSync(from)
    closeSync(to)
  }
}
