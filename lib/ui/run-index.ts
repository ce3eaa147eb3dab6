import { statSync } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs } from '../base/clock.ts'
import { editsPath } from '../reader/edits.ts'
import { UI_READ_MS, UI_SLICE_MS } from './limits.ts'
import { withChartNames } from './core-roles.ts'
import type { RunLine, RunsAnswer } from './types.ts'
import { within } from './within.ts'

/** Where the server learns of runs: the commands know how to find and judge them. */
export interface RunSource {
  /** Parent of the run directories. */
  dir: string
  list(): { id: string; dir: string }[]
  line(id: string): Promise<RunLine>
  /** What `rankzero status --json` says. */
  status(id: string): Promise<unknown>
}

interface Known {
  /** Of its status file; one that has ended and did not change is not read again. */
  stamp: string
  isOver: boolean
  json: string
  since: number
  line: RunLine
}

/** The runs of a directory, and which of them have changed since somebody asked. */
export class RunIndex {
  readonly #source: RunSource
  readonly #known = new Map<string, Known>()
  readonly #gone = new Map<string, number>()
  #now = 0
  #looking: Promise<void> | null = null

  constructor(source: RunSource) {
    this.#source = source
  }

  async changes(since: number): Promise<RunsAnswer> {
    // Several pages that ask at once cost one look.
    this.#looking ??= this.#look().finally(() => { this.#looking = null })
    const isOver = await within(UI_READ_MS, this.#looking)
    return {
      // Of thousands of runs the first look takes seconds: what is not there yet is asked for again.
      now: isOver ? this.#now : Math.min(since, this.#now), isPart: !isOver, dir: this.#source.dir,
      runs: [...this.#known.values()].filter((one) => one.since > since).map(({ line }) => line),
      gone: [...this.#gone].filter(([, at]) => at > since).map(([id]) => id),
    }
  }

  async #look(): Promise<void> {
    const now = this.#now + 1
    const found = this.#source.list()
    const ids = new Set(found.map(({ id }) => id))
    for (const id of this.#known.keys()) {
      if (ids.has(id)) continue
      this.#known.delete(id)
      this.#gone.set(id, this.#now = now)
    }
    let begun = monotonicMs()
    for (const { id, dir } of found.reverse()) {
      if (monotonicMs() - begun > UI_SLICE_MS) {
        await new Promise(setImmediate)
        begun = monotonicMs()
      }
      const stamp = `${stampOf(dir)} ${editsStampOf(dir)}`
      const known = this.#known.get(id)
      if (known?.isOver === true && known.stamp === stamp) continue
      const stored = await this.#source.line(id)
      const line = { ...stored, metrics: withChartNames(stored.metrics) }
      const json = JSON.stringify(line)
      const since = known?.json === json ? known.since : this.#now = now
      this.#gone.delete(id)
      this.#known.set(id, {
        stamp, isOver: line.state === 'ended', json, since, line,
      })
    }
  }
}

function editsStampOf(dir: string): string {
  const file = statSync(editsPath(dir), { throwIfNoEntry: false })
  return file === undefined ? '' : `${file.mtimeMs} ${file.ino} ${file.size}`
}

/** Changes whenever the status file of the run does. */
export function stampOf(dir: string): string {
  const file = statSync(join(dir, 'status.json'), { throwIfNoEntry: false })
  return file === undefined ? '' : `${file.mtimeMs} ${file.size}`
}
