import type { StreamAsset } from '../../backend/index.ts'
import { followEntries } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import { labelOf } from '../../record/comet-labels.ts'
import { identityOf, Kind } from '../../record/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import { RestoredAssets } from '../../state/metadata/restored-assets.ts'
import { assetOf } from '../../state/metadata/run-metadata.ts'
import { PayloadReader } from './payload-reader.ts'

export type LoggedAsset = Omit<StreamAsset, 'n'>

/** Every asset record of a ledger, repeats included, without end. */
function* loggedAssets(ledger: Ledger, withLabels = false): Generator<LoggedAsset | 'busy' | 'idle', never> {
  const said = new PayloadReader(Kind.asset)
  for (const entries = followEntries(ledger, said.topics); ;) {
    const entry = entries.next().value
    for (const { rank, host, time, body } of entry === 'idle' ? [] : said.take(entry)) {
      const asset = assetOf(body)
      const label = withLabels && 'comet' in body && { label: labelOf(body['comet']) }
      if (asset !== null) yield { rank, host, time, ...asset, ...label }
    }
    yield entry === 'idle' ? entry : 'busy'
  }
}

/** The assets of a ledger as a stream for backends, numbered from 1, without end (see row-reader.ts). */
export function* readAssets(ledger: Ledger, from: number): Generator<StreamAsset | 'busy' | 'idle', never> {
  const known = new Set<string>()
  const restored = new RestoredAssets()
  for (const logged = loggedAssets(ledger, true); ;) {
    const one = logged.next().value
    if (typeof one === 'string') {
      yield one
      continue
    }
    const isRestored = one.label !== undefined && restored.take(one, one.rank)
    if (!isRestored && known.has(identityOf(one))) continue
    const n = known.add(identityOf(one)).size + restored.count
    const { rank, host, time, ...asset } = one
    // Ledgers of earlier versions were not redacted.
    if (n >= from) yield { n, rank, host, time, ...redactDocument(asset), ...isRestored && { isRestored } }
  }
}

/** All that the ledger has now, the oldest first. A status has only the newest, and has them later. */
export function assetsIn(ledger: Ledger): StreamAsset[] {
  const assets: StreamAsset[] = []
  for (const one of readAssets(ledger, 1)) {
    if (one === 'idle') break
    if (one === 'busy' || one.isRestored) continue
    const { label: _, ...asset } = one
    assets.push(asset)
  }
  return assets
}

/**
 * Like `assetsIn`, but a file that returns to an earlier content has that one last. Only a repeat by the
 * rank that logged it first counts, because another rank may just be behind.
 */
export function assetsByLastLog(ledger: Ledger): LoggedAsset[] {
  const assets = new Map<string, LoggedAsset>()
  for (const one of loggedAssets(ledger)) {
    if (one === 'idle') break
    if (one === 'busy' || (assets.get(identityOf(one)) ?? one).rank !== one.rank) continue
    assets.delete(identityOf(one))
    assets.set(identityOf(one), one)
  }
  return [...assets.values()].map((one) => redactDocument(one))
}
