/** The config, summary and files of a run, for the events of `follow()`. */
import type { Ledger } from '../../ledger/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'
import { readAssets } from '../streams/asset-reader.ts'
import type { RunEvent } from './events.ts'

type LoggedFile = Extract<RunEvent, { type: 'file' }>['file']

/** Ledgers of earlier versions were not redacted. */
const byName = (params: ParamStatus[]): Record<string, unknown> =>
  Object.fromEntries(redactDocument({ params }).params.map(({ key, value }) => [key, value]))

export const configOf = (state: State): Record<string, unknown> => byName(state.params())

export const summaryOf = (state: State): Record<string, unknown> => byName(state.summary())

/** Reads each asset record once, and none while the run has no new file. */
export class FileFeed {
  readonly #ledger: Ledger
  #assets: ReturnType<typeof readAssets> | undefined

  constructor(ledger: Ledger) {
    this.#ledger = ledger
  }

  /** The files that `after` has beyond `before`, with their numbers. Each call continues the previous one. */
  *between(before: State, after: State): Generator<[n: number, file: LoggedFile]> {
    for (let last = before.runMetadata.assetCount; last < after.runMetadata.assetCount;) {
      this.#assets ??= readAssets(this.#ledger, last + 1)
      const asset = this.#assets.next().value
      if (asset === 'idle') return
      if (asset === 'busy') continue
      const { n, name, type, step, size, sha256, uri, host, rank } = asset
      last = n
      yield [n, { name, type, step, size, sha256, ...(uri !== undefined && { uri }), host, rank, path: null }]
    }
  }
}
