/** `gc` in the bucket of the runs: versions, media, and this machine's copies of both. */
import type { GcReport } from '../../artifact/retention/gc.ts'
import { collectRemote, type RemoteGcOptions } from '../../artifact/remote/gc.ts'
import { ARTIFACTS_FOLDER } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { trimCache } from '../../bucket/cache.ts'
import { collectMedia } from '../../bucket/media-gc.ts'
import { withStore } from '../../bucket/store.ts'
import { findRun } from '../../reader/find-run.ts'
import { contentsOf, runsWithAssets } from './runs.ts'

export const inRunsBucket = (dir: string, options: RemoteGcOptions): Promise<GcReport> =>
  withStore(dir, async (store) => {
    const runs = options.assetsOf.map((run) => findRun(dir, run).run)
    const logged = (): Map<string, Map<string, number>> => {
      const all = [...runsWithAssets(dir)]
      const live = all.find(({ run, lives }) => lives && runs.includes(run))?.run
      if (live === undefined) return new Map(all.map(({ run, assets }) => [run, contentsOf(assets)]))
      throw new RankzeroError(
        'USAGE',
        `run ${live} has not ended or has undelivered data`,
        `finish it first: rankzero sync ${live}`,
      )
    }
    const [versions, none] = [store.below(ARTIFACTS_FOLDER), { contents: 0, bytes: 0 }]
    const report: GcReport =
      (await versions.read()).etag === null
        ? { verdicts: [], frees: {}, freed: none, waiting: { ...none, until: null } }
        : await collectRemote(versions, { ...options, assetsOf: [] })
    // First, because a copy goes only if the bucket has its file.
    if (!options.isDry) await trimCache(store, 0)
    const media = await collectMedia(store, { ...options, runs, logged })
    for (const part of ['freed', 'waiting'] as const) {
      report[part].contents += media[part].length
      report[part].bytes += media[part].reduce((sum, size) => sum + size, 0)
    }
    if (media.waiting.length > 0) report.waiting.until = store.now() + options.graceMs
    return report
  })
