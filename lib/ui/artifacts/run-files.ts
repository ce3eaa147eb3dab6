/** What only the runs know, and the registry does not: which versions they read, and their assets. */
import { readStatus } from '../../ledger/run-directory.ts'
import { readAssets } from '../../query/streams/asset-reader.ts'
import { openToRead } from '../../query/index.ts'
import { withBucketNumbers } from '../../reader/version-numbers.ts'
import type { Asset } from '../../record/index.ts'
import { stampOf } from '../server/run-index.ts'
import type { Pace } from './pace.ts'

export interface RunFacts {
  run: string
  dir: string
  startedAt: number
  used: string[]
  /** How many it has logged. */
  assets: number
}

export class RunFiles {
  readonly #pace: Pace
  readonly #known = new Map<string, { stamp: string; facts: RunFacts }>()

  constructor(pace: Pace) {
    this.#pace = pace
  }

  /** Leaves out runs without a status file that this user can read. */
  async factsOf(dirs: readonly string[]): Promise<RunFacts[]> {
    const found: RunFacts[] = []
    for (const dir of dirs) {
      await this.#pace.pause()
      const stamp = stampOf(dir)
      if (this.#known.get(dir)?.stamp !== stamp) {
        const status = withBucketNumbers(dir, readStatus(dir))
        if (status === null) continue
        const { run, startedAt, artifacts, assets } = status
        const facts = { run, dir, startedAt, used: artifacts?.used ?? [], assets: assets?.count ?? 0 }
        this.#known.set(dir, { stamp, facts })
      }
      found.push(this.#known.get(dir)!.facts)
    }
    return found
  }

  /** The assets of a run after its first `skipped` ones. @throws RankzeroError LEDGER. */
  async assetsOf(dir: string, skipped: number): Promise<Asset[]> {
    const { count = 0, newest = [] } = readStatus(dir)?.assets ?? {}
    const unlisted = count - newest.length
    if (skipped >= unlisted) return newest.slice(skipped - unlisted)
    const ledger = openToRead(dir)
    try {
      const assets = []
      for (const asset of readAssets(ledger, skipped + 1)) {
        if (asset === 'idle') break
        if (asset === 'busy') await this.#pace.pause()
        else assets.push(asset)
      }
      return assets
    } finally {
      ledger.close()
    }
  }
}
