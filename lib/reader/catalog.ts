/**
 * The keys and names of the runs in a directory. They come from status.json, which runs of every release
 * have. A cache, validated by modification times, reduces a search to two `stat` calls per run.
 */
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { readEndpoint, readStatus } from '../backend/local.ts'
import { statusPath } from '../ledger/run-paths.ts'
import { replaceFile } from '../base/temporary.ts'
import { resumeDir } from '../lock/resume.ts'
import { editsPath, readEdits } from './edits.ts'

export interface Labels {
  project: string
  key: string
  name: string
}

type Cached = [stamp: string, labels: Labels]

export class Catalog {
  readonly #path: string
  readonly #cached: Map<string, Cached>
  #isChanged = false

  /** `parent`: the directory that contains the runs. */
  constructor(parent: string) {
    this.#path = join(resumeDir(parent), 'catalog.json')
    try {
      this.#cached = new Map(JSON.parse(readFileSync(this.#path, 'utf8')) as [string, Cached][])
    } catch {
      this.#cached = new Map()
    }
  }

  /** Null if the run has no readable status yet. */
  labelsOf(dir: string): Labels | null {
    const stamp = stampOf(statusPath(dir)) + stampOf(editsPath(dir))
    const cached = this.#cached.get(basename(dir))
    if (cached?.[0] === stamp) return cached[1]
    const status = readStatus(dir)
    const name = readEdits(dir)?.name ?? status?.name ?? ''
    if (status === null) {
      const key = readEndpoint(dir)?.key
      return key === undefined ? null : { project: 'default', key, name }
    }
    const labels = { project: status.project, key: status.key, name }
    this.#cached.set(basename(dir), [stamp, labels])
    this.#isChanged = true
    return labels
  }

  /** Only jobs call this; commands that read runs leave the directory unchanged. */
  save(): void {
    if (!this.#isChanged) return
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 })
      replaceFile(this.#path, JSON.stringify([...this.#cached]), { mode: 0o600, flush: false })
    } catch {
      // The next search reads the status files again.
    }
  }
}

function stampOf(path: string): string {
  try {
    const { mtimeMs, ino, size } = statSync(path)
    return `${mtimeMs} ${ino} ${size}`
  } catch {
    return ''
  }
}
