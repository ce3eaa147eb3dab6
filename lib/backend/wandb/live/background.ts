/**
 * Uploads that continue after the run has ended, in a process that holds no lock of the run any more.
 *
 * That process must not write the position, so it lists its uploads in `background.log`. Whoever delivers the
 * run next reads and deletes that file, which ends the background upload.
 */
import { appendFileSync, closeSync, fstatSync, openSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'

const logPath = (dir: string): string => join(dir, 'background.log')

/** Identifies the present content of a file in `files/`. A newer file with that name has another inode. */
export function versionOf(dir: string, name: string): string {
  const { ino, size, mtimeMs } = statSync(join(dir, 'files', name))
  return JSON.stringify([name, ino, size, mtimeMs])
}

export class BackgroundLog {
  readonly #path: string
  readonly #file: number

  constructor(dir: string) {
    this.#path = logPath(dir)
    this.#file = openSync(this.#path, 'a')
  }

  get isTakenOver(): boolean {
    try {
      return statSync(this.#path).ino !== fstatSync(this.#file).ino
    } catch {
      return true
    }
  }

  add(version: string): void {
    appendFileSync(this.#file, `${version}\n`)
  }

  close(): void {
    closeSync(this.#file)
  }
}

/** Ends a background upload, and returns the versions that it has uploaded. */
export function takeOver(dir: string): Set<string> {
  try {
    const versions = readFileSync(logPath(dir), 'utf8').split('\n')
    rmSync(logPath(dir))
    return new Set(versions)
  } catch {
    return new Set() // Usually there is none. Otherwise its files are uploaded again.
  }
}
