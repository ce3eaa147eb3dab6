/** Which references `rankzero artifacts check` looks at. */
import { checkFiles, checkRead, type Checked } from '../../artifact/references/check.ts'
import { collectionOf } from '../../artifact/core-projects.ts'
import { hasRegistry, type Version } from '../../artifact/registry.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { sourceOf } from '../../ledger/source.ts'
import type { ReferenceRead } from '../../record/artifact.ts'
import { lookAt } from '../live-status.ts'
import { findRun, listRuns, type FoundRun } from '../find-run.ts'
import { versionOf, withRegistry } from './open.ts'

/** With neither: versions that are the newest or have an alias, and each URI as a run read it last. */
export interface CheckOptions {
  /** The references of this version. */
  version?: string
  /** What this run has read with `run.use`: URIs, and the references of versions. */
  run?: string
}

/** @throws RankzeroError NO_SUCH_ARTIFACT, NO_SUCH_RUN. A URI that cannot be listed is `unknown`. */
export async function checkReferences(
  dir: string, { version, run }: CheckOptions, project?: string,
): Promise<Checked[]> {
  const isAll = version === undefined && run === undefined
  const runs = isAll ? listRuns(dir) : run === undefined ? [] : [findRun(dir, run)]
  sourceOf(dir).registry()
  const { reads, used } = readBy(runs)
  const versions = version === undefined && !hasRegistry(dir) ? [] : withRegistry(dir, (registry) => [
    ...version === undefined ? [] : [versionOf(registry, version, project)],
    ...isAll ? current(registry.list()) : registry.list().filter((one) => used.has(idOf(one))),
  ])
  const results: Checked[] = []
  for (const one of versions) {
    const files = withRegistry(dir, (registry) => registry.files(one))
    for (const result of await checkFiles(idOf(one), files)) results.push(result)
  }
  for (const [by, read] of reads.values()) results.push(await checkRead(dir, by, read))
  return results
}

const idOf = ({ name, version }: Version): string => `${name}:${version}`

function current(all: readonly Version[]): Version[] {
  const complete = all.filter(({ state }) => state === 'complete')
  const newest = new Map(complete.map((one) => [collectionOf(one), one]))
  return all.filter((one) => one.aliases.length > 0 || newest.get(collectionOf(one)) === one)
}

interface ReadBy {
  /** By URI: the last run that read it. */
  reads: Map<string, [run: string, read: ReferenceRead]>
  used: Set<string>
}

function readBy(runs: readonly FoundRun[]): ReadBy {
  const all: ReadBy = { reads: new Map(), used: new Set() }
  for (const found of runs.toSorted((a, b) => (a.run < b.run ? -1 : 1))) {
    const { references = [], used = [] } = lookAt(found, readStatus(found.dir)).artifacts ?? {}
    for (const read of references) all.reads.set(read.uri, [found.run, read])
    for (const one of used) all.used.add(one)
  }
  return all
}
