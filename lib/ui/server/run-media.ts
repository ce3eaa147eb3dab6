/** Every asset of one run. The ledger is read once, and then only where it grows. */
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { outlined } from '../../query/reading.ts'
import { restoreReadState } from '../../query/restore.ts'
import { contentOfAsset, isOfStep, Kind, type Asset } from '../../record/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import { groupBy } from '../../state/group-by.ts'
import type { State } from '../../state/index.ts'
import { jsonOf } from '../../state/payload.ts'
import { assetOf } from '../../state/metadata/run-metadata.ts'
import type { Batch } from '../../state/types.ts'
import { MediaCatalog, mediaKindOf, NO_STEP, type MediaFile } from '../model/core-media.ts'
import { CAPTION_CHARS_MAX } from '../limits.ts'
import { plotSpecOf } from '../model/core-plot.ts'
import type { Subscriber } from './run-follower.ts'
import { selectNamed, type Source } from '../../state/rows/surviving.ts'

type Logged = Source & { file: MediaFile; canBeSuperseded: boolean }

export class RunMedia implements Subscriber {
  #state: State | null = null
  /** By `Member.index`: records up to this sequence number have been read. */
  readonly #lastSeqs = new Map<number, number>()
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
    if (this.#state === null) {
      const restored = (this.#state = restoreReadState(ledger, {}, false))
      for (const entry of restored.pos === 0 ? [] : entriesWith(ledger, [payloadTopic(Kind.asset)])) {
        if (entry.pos > restored.pos) break
        if (entry.type === 'batch') this.#take(entry, outlined(entry.data))
        yield
      }
    }
    const state = this.#state
    for (const entry of ledger.entries(state.pos + 1)) {
      const batch = entry.type === 'batch' ? outlined(entry.data) : null
      state.apply(entry, batch ?? undefined)
      if (entry.type === 'batch') this.#take(entry, batch)
      // A rewind supersedes files without a new asset record.
      if (state.timeline.rewinds.size > 0) this.#catalog = null
      yield
    }
  }

  #take(entry: Entry & { type: 'batch' }, batch: Batch | null): void {
    const member = this.#state!.roster.get(entry.instance)
    if (member === undefined || member.rank === null) return
    for (const { seq, kind, body } of batch?.payloads ?? []) {
      if (kind !== Kind.asset || seq <= (this.#lastSeqs.get(member.index) ?? -1)) continue
      this.#lastSeqs.set(member.index, seq)
      // Ledgers of earlier versions were not redacted.
      const asset = redactDocument(assetOf(jsonOf(body)))
      if (asset !== null) this.#add({ member, seq }, asset)
    }
  }

  #add(source: Source, asset: Asset): void {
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
    this.#logged.get(key)!.push({ ...source, file, canBeSuperseded: isOfStep(asset) })
    this.#catalog = null
  }

  /** Of one name and step: what restarts and rewinds have left, with equal files of several ranks as one. */
  #current(all: readonly Logged[]): MediaFile[] {
    const { timeline } = this.#state!
    const { name, step } = all[0]!.file
    const isDoubtful = ({ canBeSuperseded, member: { launch } }: Logged): boolean =>
      canBeSuperseded && launch !== null && timeline.hasChoices(launch)
    const doubtful = all.filter(isDoubtful)
    const kept = new Set(doubtful.length === 0 ? [] : selectNamed(timeline, name, step, doubtful))
    const files = all.filter((one) => !isDoubtful(one) || kept.has(one)).map(({ file }) => file)
    if (files.length < 2) return files
    return [...groupBy(files, ({ sha256, caption }) => `${sha256} ${caption}`).values()].map((same) => {
      const ranks = [...new Set(same.map(({ rank }) => rank))].toSorted((a, b) => a - b)
      return { ...same[0]!, rank: ranks[0]!, ranks: ranks.length }
    })
  }
}
