/** A run that records nothing: in a thread of a process without a run, and as the base of `DisabledRun`. */
import { DEFAULT_ROLE } from '../record/index.ts'
import { NONE } from './assets/artifacts.ts'
import { withoutRequest } from './stopping.ts'
import type { Run } from './types.ts'

export class SilentRun implements Run {
  readonly rank: number
  readonly worldSize: number
  readonly localRank: number
  readonly node: string
  readonly role: string
  readonly key: string | null
  readonly resumed = false
  readonly lastStep = null
  readonly id: string | null = null
  readonly config: Run['config']
  readonly #summary: Run['summary'] = { best: {} }
  readonly log: Run['log'] = () => {}
  readonly params: Run['params'] = () => {}
  readonly text: Run['text'] = () => {}
  readonly alert: Run['alert'] = () => {}
  readonly asset: Run['asset'] = () => {}
  readonly artifact: Run['artifact'] = () => NONE
  readonly use: Run['use'] = () => null
  readonly image: Run['image'] = () => {}
  readonly figure: Run['figure'] = () => {}
  readonly audio: Run['audio'] = () => {}
  readonly video: Run['video'] = () => {}
  readonly table: Run['table'] = () => {}
  readonly histogram: Run['histogram'] = () => {}
  readonly confusion: Run['confusion'] = () => {}
  readonly html: Run['html'] = () => {}
  readonly other: Run['other'] = () => {}
  readonly tags: Run['tags'] = () => {}
  readonly name: Run['name'] = () => {}
  readonly define: Run['define'] = () => {}
  readonly resume: Run['resume'] = () => {}
  readonly stateDict: Run['stateDict'] = () => ({ rankzero: '' })
  readonly loadStateDict: Run['loadStateDict'] = () => {}
  readonly waitForId: Run['waitForId'] = () => Promise.resolve(this.id)
  readonly shouldStop = withoutRequest
  readonly end: Run['end']
  readonly finish: Run['finish'] = () => this.end()

  constructor(
    who: {
      rank: number; worldSize: number; localRank: number; node: string; role?: string; key?: string | null
    },
    onEnd: () => void, config: Run['config'],
  ) {
    this.config = config
    this.rank = who.rank
    this.worldSize = who.worldSize
    this.localRank = who.localRank
    this.node = who.node
    this.role = who.role ?? DEFAULT_ROLE
    this.key = who.key ?? null
    let ended = false
    this.end = () => {
      if (!ended) onEnd()
      ended = true
      return Promise.resolve()
    }
  }

  get dir(): string | null {
    return null
  }

  get summary(): Run['summary'] {
    return this.#summary
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end()
  }
}
