/** The keys and names of runs. They come from status.json, which runs of every release have. */
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { fingerprintOf } from './catalog/fingerprint.ts'
import { Catalog } from './catalog/index.ts'
import { hasUnreadableEdits, readEdits } from '../query/edits.ts'
import { CATALOG_RUNS_MIN } from './limits.ts'

export interface Labels {
  project: string
  key: string
  name: string
  aliases?: string[]
  cometKey?: string
  cometWorkspace?: string
}

/** In the order of `runs`, without those that have no readable status yet. */
export function withLabels<Run extends { dir: string }>(
  runs: readonly Run[],
  parent: string,
): [Run, Labels][] {
  // A job that starts among a few runs should not wait for the home directory.
  const catalog = runs.length < CATALOG_RUNS_MIN ? null : new Catalog<Labels>(parent, 'labels')
  const labeled = runs.flatMap((run): [Run, Labels][] => {
    const labels = catalog?.take(run.dir)?.facts ?? readLabels(run.dir, catalog)
    return labels === null ? [] : [[run, labels]]
  })
  catalog?.save()
  return labeled
}

function readLabels(dir: string, catalog: Catalog<Labels> | null): Labels | null {
  const fingerprint = catalog && fingerprintOf(dir)
  const status = readStatus(dir)
  const name = readEdits(dir)?.name ?? status?.name ?? ''
  if (status === null) {
    const key = readEndpoint(dir)?.key
    return key === undefined ? null : { project: 'default', key, name }
  }
  const cometWorkspace = status.backends?.find((one) => one.name === 'comet')?.owner
  const labels = {
    project: status.project,
    key: status.key,
    name,
    ...(status.aliases && { aliases: status.aliases }),
    ...(status.cometKey && { cometKey: status.cometKey }),
    ...(cometWorkspace && { cometWorkspace }),
  }
  if (!hasUnreadableEdits(dir)) catalog?.add(dir, fingerprint, labels, [])
  return labels
}
