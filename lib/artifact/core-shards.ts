/**
 * Reconciles the parts of a sharded artifact whose ranks log the same directory. Pure.
 *
 * A rank also sees the files of other ranks, possibly half written or already overwritten for the next step.
 * A file is right at the moment when the rank that wrote it logs it, so that rank's view wins where the file
 * name tells the rank.
 */
import type { ArtifactPart } from '../record/artifact.ts'
import type { ArtifactFile } from './core-files.ts'

export interface Shard {
  rank: number
  part: Pick<ArtifactPart, 'source' | 'unsettled'>
  files: readonly ArtifactFile[]
}

export interface Reconciled {
  files: ArtifactFile[]
  /** By rank: why its part cannot be used. */
  errors: Map<number, string>
}

/** The rank that a path suggests: `rank3/optim.pt`, `step-100-shard-3.pt`, `model_3.pt`. */
export function suggestedRank(path: string): number | null {
  const labelled = /(?:rank|shard|part)[-_=.]?(\d+)/i.exec(path)
  const found = labelled ?? /(?:^|\/)[^\d/]*(\d+)[^\d/]*$/.exec(path)
  return found === null ? null : Number(found[1])
}

export function reconcile(shards: readonly Shard[]): Reconciled {
  const ranks = new Set(shards.map(({ rank, part }) => `${part.source} ${rank}`))
  const supplied = new Set<string>()
  const suppliedByWriter = new Set<string>()
  for (const { rank, part: { source }, files } of shards) {
    for (const { path } of source === undefined ? [] : files) {
      supplied.add(`${source} ${path}`)
      if (suggestedRank(path) === rank) suppliedByWriter.add(`${source} ${path}`)
    }
  }
  const errors = new Map<number, string>()
  for (const { rank, part: { source, unsettled = [] } } of shards) {
    const lost = unsettled.find(({ path, duringCall }) => {
      if (suppliedByWriter.has(`${source} ${path}`)) return false
      if (!duringCall) return true
      // Another rank was writing it. It has logged the file since, or it was that rank's temporary file.
      const writer = suggestedRank(path)
      return !supplied.has(`${source} ${path}`) && (writer === rank || !ranks.has(`${source} ${writer}`))
    })
    if (lost !== undefined) errors.set(rank, lost.error)
  }
  const files = shards.flatMap(({ rank, part: { source }, files: own }) =>
    own.filter(({ path }) => !suppliedByWriter.has(`${source} ${path}`) || suggestedRank(path) === rank))
  return { files, errors }
}
