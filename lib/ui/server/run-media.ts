/** Every asset of one run. The ledger is read once, and then only where it grows. */
import type { Ledger } from '../../ledger/index.ts'
import { lastOfEachRank, SurvivingAssets, type AssetLog } from '../../query/streams/surviving-assets.ts'
import { contentOfAsset, type Asset } from '../../record/index.ts'
import { MediaCatalog, mediaKindOf, NO_STEP, type MediaFile } from '../model/core-media.ts'
import { CAPTION_CHARS_MAX } from '../limits.ts'
import { plotSpecOf } from '../model/core-plot.ts'
import type { Subscriber } from './run-follower.ts'

type Logged = AssetLog & { file: MediaFile }

export class RunMedia implements Subscriber {
  readonly #assets = new SurvivingAssets()
  /** By step and name. */
  readonly #logged = new Map<string, Logged[]>()
  readonly #byDigest = new Map<string, Pick<Asset, 'name' | 'type'>>()
  #catalog: MediaCatalog | null = null

  /** Any asset that has been read, even one that is no media or that a rewind has superseded. */
  find(sha256: string): Pick<Asset, 'name' | 'type'> | undefined {
    return this.#byDigest.get(sha256)
  }

  get catalog(): MediaCatalog {
    return (this.#catalog ??= new MediaCatalog(
      [...this.#logged.values()].flatMap((all) => this.#current(all)),
    ))
  }

  *read(ledger: Ledger): Generator<void, void> {
    for (const logs of this.#assets.read(ledger)) {
      for (const log of logs) this.#add(log)
      if (this.#assets.hasRewinds) this.#catalog = null
      yield
    }
  }

  #add(source: AssetLog): void {
    const { asset } = source
    const { name, type, metadata } = asset
    const [content, kind] = [contentOfAsset(asset), mediaKindOf(asset)]
    if (content === null) return
    if (!this.#byDigest.has(content.sha256)) this.#byDigest.set(content.sha256, { name, type })
    if (kind === null) return
    const step = asset.step ?? NO_STEP
    const file: MediaFile = { name, kind, step, rank: source.member.rank!.rank, ranks: 1, ...content }
    const plot = kind === 'table' ? plotSpecOf(metadata?.['plot']) : null
    if (plot !== null) file.plot = plot
    const caption = metadata?.['caption']
    if (typeof caption === 'string' || typeof caption === 'number') {
      const text = String(caption)
      file.caption = text.length > CAPTION_CHARS_MAX ? `${text.slice(0, CAPTION_CHARS_MAX)}…` : text
    }
    const key = `${step} ${name}`
    if (!this.#logged.has(key)) this.#logged.set(key, [])
    this.#logged.get(key)!.push({ ...source, file })
    this.#catalog = null
  }

  /** Of one name and step: what restarts and rewinds have left, with equal files of several ranks as one. */
  #current(all: readonly Logged[]): MediaFile[] {
    const logs = this.#assets.surviving(all)
    // The curves of several ranks would zigzag as one plot.
    const isJoined =
      logs.every(({ file }) => file.kind === 'table' && file.plot === undefined) &&
      logs.some(({ member }) => member.rank !== logs[0]?.member.rank)
    const files = isJoined
      ? lastOfEachRank(logs).map(({ file }, part): MediaFile => ({ ...file, part }))
      : logs.map(({ file }) => file)
    if (files.length < 2) return files
    const keyOf = ({ sha256, caption }: MediaFile): string => (isJoined ? sha256 : `${sha256} ${caption}`)
    return [...Map.groupBy(files, keyOf).values()].map((same) => {
      const ranks = [...new Set(same.map(({ rank }) => rank))].toSorted((a, b) => a - b)
      return { ...same[0]!, rank: ranks[0]!, ranks: ranks.length }
    })
  }
}
