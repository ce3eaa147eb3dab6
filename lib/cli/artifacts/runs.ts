/**
 * What runs have to do with the store: the assets that they have logged, and which of them may go on.
 *
 * In: a parent of run directories. Out: the contents that each has logged.
 * Invariant: a run of which it cannot be told is an error: nothing is removed then.
 */
import { messageOf, RankzeroError } from '../../base/errors.ts'
import type { Ledger } from '../../ledger/index.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { openToRead } from '../../query/index.ts'
import { assetsIn } from '../../query/streams/asset-reader.ts'
import { contentOfAsset, type Asset } from '../../record/index.ts'
import { lookAt } from '../../reader/live-status.ts'
import { listRuns, type FoundRun } from '../../reader/find-run.ts'

export interface RunAssets extends FoundRun {
  /** It works, or somebody may go on with it; or a backend has not taken all that it has. */
  lives: boolean
  assets: Asset[]
  /** Digests of the listings of URIs that it has read. */
  listings: string[]
}

export function* runsWithAssets(dir: string): Generator<RunAssets> {
  for (const found of listRuns(dir)) {
    const picture = readStatus(found.dir)
    const { state, backends } = lookAt(found, picture)
    // An archive has contents of its own.
    const waits = backends.some(({ assets, archive }) => archive === undefined && (assets?.pending ?? 0) > 0)
    const known = state === 'ended' && picture !== null ? picture.assets ?? { count: 0, newest: [] } : null
    const isWhole = known !== null && known.count <= known.newest.length
    yield {
      ...found, lives: state !== 'ended' || waits, assets: isWhole ? known.newest : inLedger(found),
      listings: (picture?.artifacts?.references ?? []).flatMap(({ list }) => list?.sha256 ?? []),
    }
  }
}

const inLedger = (found: FoundRun): Asset[] => neededBy(found, assetsIn)

/** What `read` finds in the ledger of a run; nothing if it has none. @throws RankzeroError LEDGER. */
export function neededBy<Item>({ run, dir }: FoundRun, read: (ledger: Ledger) => Item[]): Item[] {
  try {
    const ledger = openToRead(dir)
    try {
      return read(ledger)
    } finally {
      ledger.close()
    }
  } catch (error) {
    if ((error as RankzeroError).detail?.['errno'] === 'ENOENT') return []
    throw new RankzeroError('LEDGER', `cannot determine which files run ${run} needs: ${messageOf(error)}`,
      `nothing was removed; repair ${dir}, or move it elsewhere if it is no longer needed`, { cause: error })
  }
}

/** Digests with sizes. */
export const contentsOf = (assets: readonly Asset[]): Map<string, number> =>
  new Map(assets.flatMap((asset) => {
    const content = contentOfAsset(asset)
    return content === null ? [] : [[content.sha256, content.size] as const]
  }))
