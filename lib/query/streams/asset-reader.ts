import type { StreamAsset } from '../../backend/index.ts'
import { followEntries } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import { identityOf, Kind } from '../../record/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import { assetOf } from '../../state/metadata/run-metadata.ts'
import { PayloadReader } from './payload-reader.ts'

/** The assets of a ledger as a stream for backends, numbered from 1, without end (see row-reader.ts). */
export function* readAssets(ledger: Ledger, from: number): Generator<StreamAsset | 'busy' | 'idle', never> {
  const said = new PayloadReader(Kind.asset)
  const known = new Set<string>()
  for (const entries = followEntries(ledger, said.topics); ;) {
    const entry = entries.next().value
    for (const { rank, host, time, body } of entry === 'idle' ? [] : said.take(entry)) {
      const asset = assetOf(body)
      if (asset === null || known.has(identityOf(asset))) continue
      const n = known.add(identityOf(asset)).size
      // Ledgers of earlier versions were not redacted.
      if (n >= from) yield { n, rank, host, time, ...redactDocument(asset) }
    }
    yield entry === 'idle' ? entry : 'busy'
  }
}

/** All that the ledger has now, the oldest first. A status has only the newest, and has them later. */
export function assetsIn(ledger: Ledger): StreamAsset[] {
  const assets: StreamAsset[] = []
  for (const one of readAssets(ledger, 1)) {
    if (one === 'idle') break
    if (one !== 'busy') assets.push(one)
  }
  return assets
}
