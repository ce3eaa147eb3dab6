/**
 * What ranks say of the run beside metrics, parameters and texts: assets, name, tags, others, and which
 * histograms and confusion matrices there are. Pure.
 *
 * In: the bodies of `asset`, `counts` and `facts` records. Out: a view for the picture, and which assets are
 * new.
 * Invariants: equal assets (record/, identityOf) are one, whoever logs them and how often; the first says the
 * metadata. Others collapse as parameters do; of name, group and notes the word of the lowest rank holds.
 */
import { greatest } from '../../base/extremes.ts'
import { ASSET_BYTES_MAX, TAGS_MAX } from '../../artifact/limits.ts'
import { ASSETS_SHOWN_MAX, COUNTS_SHOWN_MAX } from '../limits.ts'
import { isUnmatched } from '../../record/call-mark.ts'
import type { Confusion } from '../../record/confusion.ts'
import { choicesIn, mergeChoices, optOutListsOf, type OptOutLists } from '../../record/destination.ts'
import {
  countsOf, identityOf, isOfStep, Kind, UNLOGGED_MAX, type Asset, type CountsOf,
} from '../../record/index.ts'
import type { AssetStatus, ParamStatus } from '../../record/run-status.ts'
import { isOlder, type Member, type Rank } from '../model.ts'
import { Assignments } from './assignments.ts'
import { Params } from './params.ts'
import { Provenance } from './provenance.ts'
import { RestoredAssets } from './restored-assets.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import { comparePrecedence } from '../membership/roles.ts'
import { selectNamed, type Source } from '../rows/surviving.ts'


/** Null: a body that no logger of ours writes. */
export function assetOf(body: Record<string, unknown>): Asset | null {
  const { name, type, step = null, metadata, size = null, sha256 = null, uri } = body
  const isContent = typeof sha256 === 'string' && /^[0-9a-f]{64}$/.test(sha256)
    && typeof size === 'number' && Number.isSafeInteger(size) && size >= 0
  if (typeof name !== 'string' || typeof type !== 'string') return null
  if (!isContent && typeof uri !== 'string') return null
  return {
    name, type, step: typeof step === 'number' ? step : null,
    ...typeof metadata === 'object' && metadata !== null ? { metadata: metadata as Asset['metadata'] } : {},
    size: typeof size === 'number' ? size : null, sha256: typeof sha256 === 'string' ? sha256 : null,
    ...typeof uri === 'string' ? { uri } : {},
  }
}

function kindOf({ type, uri, size }: Asset): keyof RunMetadata['assetKinds'] {
  if (uri === undefined) return type === 'image' ? 'image' : 'other'
  return uri.startsWith('file:') && (size ?? 0) > ASSET_BYTES_MAX ? 'large' : 'other'
}

/** A text that the lowest rank which says one decides. */
export class LowestWord {
  text: string | null = null
  private rank: Rank | null = null

  take(rank: Rank, text: unknown): void {
    if (typeof text !== 'string') return
    const held = this.rank
    if (held !== null && (comparePrecedence(rank.role, held.role) || rank.rank - held.rank) > 0) return
    this.rank = rank
    this.text = text
  }
}

export interface BesideView {
  name: string | null
  group: string | null
  notes: string | null
  tags: string[]
  unlogged: string[]
  others: ParamStatus[]
  assets: { count: number; newest: AssetStatus[] }
  counts: CountsOf[]
}

export class RunMetadata {
  readonly provenance: Provenance
  /** Some histogram, confusion matrix or media file has a step. */
  hasStepped = false
  /** Of trackers that were started in an active run. Replaced when it changes. */
  optOuts: OptOutLists = {}
  readonly assignments = new Assignments()
  private readonly others = new Params()
  private readonly name = new LowestWord()
  private readonly group = new LowestWord()
  private readonly notes = new LowestWord()
  private readonly tags = new Set<string>()
  private readonly unlogged = new Set<string>()
  private readonly assets = new Set<string>()
  private readonly restored = new RestoredAssets()
  /** Histograms and confusion matrices of unmatched calls. Absent until there is one. */
  unmatchedCounts = 0
  /** The assets by what backends need for them. `large`: too large for the store, so only a reference. */
  readonly assetKinds = { image: 0, large: 0, other: 0 }
  /** By identity, each with the record that logged it last. */
  private readonly newest = new Map<string, Source & { asset: AssetStatus }>()
  private readonly counts = new Map<string, CountsOf>()
  private readonly countsRoles = new Map<string, string>()

  constructor(memberOf: (instance: string) => Member | undefined) {
    this.provenance = new Provenance(memberOf)
  }

  take(member: Member, seq: number, kind: number, body: Record<string, unknown>): void {
    const { rank } = member
    const { origin } = member.unpack()
    if (kind === Kind.facts && origin.role === 'agent') return this.provenance.take(body['provenance'])
    if (rank === null) return
    if (kind === Kind.asset) this.asset(member, seq, body)
    else if (kind === Kind.counts && isUnmatched(body)) this.countUnmatched(body)
    else if (kind === Kind.counts) this.count(this.named(countsOf(body), rank))
    else if (kind === Kind.facts) {
      const { tags, others, unlogged, choices } = body
      if (choices !== undefined) this.optOuts = optOutListsOf(mergeChoices(this.optOuts, choicesIn(choices)))
      if (typeof unlogged === 'string' && this.unlogged.size < UNLOGGED_MAX) this.unlogged.add(unlogged)
      for (const what of ['name', 'group', 'notes'] as const) this[what].take(rank, body[what])
      this.others.set(member, others)
      this.assignments.take(member, body)
      for (const tag of Array.isArray(tags) ? tags : []) {
        if (typeof tag === 'string' && this.tags.size < TAGS_MAX) this.tags.add(tag)
      }
    }
  }

  /** Of all ranks, each once, and again where a file of the Comet drop-in has returned to it. */
  get assetCount(): number {
    return this.assets.size + this.restored.count
  }

  get hasCounts(): boolean {
    return this.counts.size > 0
  }

  view(timeline: Timeline): BesideView {
    const { name, group, notes } = this
    return {
      name: name.text, group: group.text, notes: notes.text, tags: [...this.tags], others: this.others.view(),
      assets: { count: this.assetCount, newest: this.shown(timeline) },
      counts: [...this.counts.values()], unlogged: [...this.unlogged],
    }
  }

  /** The highest step of the histograms or recent media of a name; -1 if there are none. */
  lastStepOf(name: string): number {
    const media = [...this.newest.values()].map(({ asset }) => asset).filter(isOfStep)
    const own = [...this.counts.values(), ...media].filter((one) => one.name === name)
    return greatest(
      own.map(({ step }) => step ?? -1),
      -1,
    )
  }

  /** Roles are not merged: the first that uses a name keeps it, later ones get `<name>/role/<role>`. */
  named(counts: CountsOf | null, { role }: Rank): CountsOf | null {
    if (counts === null) return null
    const key = `${counts.type} ${counts.name}`
    if (!this.countsRoles.has(key)) this.countsRoles.set(key, role.name)
    if (this.countsRoles.get(key) === role.name) return counts
    return { ...counts, name: `${counts.name}/role/${role.name}` }
  }

  /** Images and other assets of a step follow the rules for rows. */
  private shown(timeline: Timeline): AssetStatus[] {
    const all = [...this.newest.values()]
    const doubtful = all.filter(({ asset, member: { launch } }) =>
      isOfStep(asset) && launch !== null && timeline.hasChoices(launch))
    const hidden = new Set(doubtful)
    const rows = Map.groupBy(doubtful, ({ asset: { type, name, step } }) => `${type} ${step} ${name}`)
    for (const same of rows.values()) {
      const { name, step } = same[0]!.asset
      for (const one of selectNamed(timeline, name, step!, same)) hidden.delete(one)
    }
    return all.filter((one) => !hidden.has(one)).map(({ asset }) => asset)
  }

  private count(counts: CountsOf | null): void {
    if (counts === null) return
    this.hasStepped = true
    const key = `${counts.type} ${counts.name}`
    const known = this.counts.get(key)
    if (known !== undefined) known.step = Math.max(known.step, counts.step)
    else if (this.counts.size < COUNTS_SHOWN_MAX) this.counts.set(key, counts)
  }

  /** A large matrix has several records, and counts once. */
  private countUnmatched({ confusion }: Record<string, unknown>): void {
    const { part } = (confusion ?? {}) as Partial<Confusion>
    if ((part?.[0] ?? 0) === 0) this.unmatchedCounts++
  }

  private asset(member: Member, seq: number, body: Record<string, unknown>): void {
    const asset = assetOf(body)
    if (asset === null) return
    this.hasStepped ||= isOfStep(asset)
    if ('comet' in body) this.restored.take(asset, member.rank!.rank)
    const identity = identityOf(asset)
    const known = this.newest.get(identity)
    if (known !== undefined && !isOlder(member, known.member)) Object.assign(known, { member, seq })
    if (this.assets.has(identity)) return
    this.assets.add(identity)
    this.assetKinds[kindOf(asset)]++
    const shown = { ...asset, host: member.unpack().origin.node, rank: member.rank!.rank }
    delete shown.metadata
    this.newest.set(identity, { member, seq, asset: shown })
    if (this.newest.size > ASSETS_SHOWN_MAX) this.newest.delete(this.newest.keys().next().value!)
  }
}
