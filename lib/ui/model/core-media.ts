/** Finds the media of runs by name and step, for server and report. Pure. */
import { MEDIA_SECTIONS_SHOWN, MEDIA_STEPS_LISTED, MEDIA_TILES_SHOWN } from '../limits.ts'
import type { PlotSpec } from './core-plot.ts'

export type MediaKind = 'image' | 'video' | 'audio' | 'table' | 'html'

export interface MediaFile {
  name: string
  kind: MediaKind
  /** NO_STEP if it was logged without one. */
  step: number
  /** The lowest rank that logged this content, and how many did. */
  rank: number
  ranks: number
  sha256: string
  size: number
  caption?: string
  /** Of a table that is drawn as a chart. */
  plot?: PlotSpec
  /** Of a table that several ranks logged: the position of this file's rows. */
  part?: number
  /** In an answer: all files of such a table, in that order. The other fields are those of the first. */
  parts?: MediaFile[]
}

/** `GET api/media?run=…&run=…&show=…` */
export interface MediaAsked {
  show: keyof MediaAnswers
  /** Words that a name must contain. */
  filter?: string
  page?: number
  section?: string
  /** Each name shows its newest files at or before this step; null: its newest files. */
  step?: number | null
  /** For `cells`: the texts of table cells, and the rank that logged the table. */
  cell?: readonly string[]
  rank?: number
  /** For `history`: a file name, of which `rank` has logged one version. */
  name?: string
}

export interface MediaCard {
  name: string
  kind: MediaKind
  /** `file` is null if the run logged this name only after the step. */
  tiles: { run: string; file: MediaFile | null }[]
}

interface Paged {
  page: number
  pages: number
}

export interface MediaAnswers {
  sections: Paged & { sections: string[]; runs: string[]; hasMoreRuns: boolean; omitted: string }
  section: Paged & {
    names: number
    /** Ascending. Of very many, an even sample; `previous` and `next` reach the others. */
    steps: number[]
    step: number
    previous: number | null
    next: number | null
    cards: MediaCard[]
  }
  /** The newest line plots of each run, by name. */
  plots: { cards: MediaCard[]; hasMoreRuns: boolean }
  cells: { images: [cell: string, file: MediaFile][] }
  /** One file per step, the newest first; of very many steps, an even sample. */
  history: { files: MediaFile[] }
}

/** `isPart`: a ledger is still being read, and the client should ask again. */
/** `unreadable`: the runs that are left out because they could not be read. */
export type MediaAnswer<Show extends keyof MediaAnswers> = MediaAnswers[Show] & {
  isPart: boolean
  unreadable?: string[]
}

export const NO_STEP = -1

const KINDS: readonly (readonly [kind: MediaKind, name: RegExp])[] = [
  ['image', /\.(png|jpe?g|gif|webp|bmp|avif|svg)$/i],
  ['video', /\.(mp4|webm)$/i],
  ['audio', /\.(wav|mp3|ogg|flac|m4a)$/i],
  ['table', /\.csv$/i],
  ['html', /^$/],
]

/** By the asset's type, otherwise by its extension. Null: the dashboard cannot display it. */
export const mediaKindOf = ({ type, name }: { type: string; name: string }): MediaKind | null =>
  (KINDS.find(([kind]) => kind === type) ?? KINDS.find(([, its]) => its.test(name)))?.[0] ?? null

/** The name as it was logged, without the extension that the logger adds. */
export const stemOf = (name: string): string => name.replace(/(?<=[^/])\.[a-z][a-z\d]{2,3}$/i, '')

/** PR and ROC curves are line plots too. */
export const isLinePlot = (file: MediaFile | null | undefined): boolean => file?.plot?.kind === 'line'

const sectionOf = (name: string): string => name.slice(0, Math.max(0, name.indexOf('/')))

let collator: Intl.Collator | undefined
const byName = (a: string, b: string): number =>
  (collator ??= new Intl.Collator('en', { numeric: true })).compare(a, b)

/** The media of one run. */
export class MediaCatalog {
  /** By name; each list ascends by step and rank. */
  readonly files = new Map<string, MediaFile[]>()
  /** The full names of images, by the text that refers to them in a table cell. */
  readonly #images = new Map<string, string>()

  constructor(files: Iterable<MediaFile>) {
    for (const file of files) {
      if (!this.files.has(file.name)) this.files.set(file.name, [])
      this.files.get(file.name)!.push(file)
    }
    for (const [name, all] of this.files) {
      all.sort((a, b) => a.step - b.step || a.rank - b.rank)
      if (all[0]!.kind === 'image') this.#images.set(stemOf(name), name).set(name, name)
    }
  }

  /** The images of a W&B table, `<table>/<row>/<column>`, are listed only if the table itself is not. */
  names(filter: string): string[] {
    const words = filter.toLowerCase().split(/\s+/)
    const matches = (name: string): boolean => words.every((word) => name.toLowerCase().includes(word))
    return [...this.files.keys()].filter((name) => {
      const table = name.replace(/\/\d+\/\d+\.\w+$/, '.csv')
      const isCell = table !== name && this.#images.has(name) && this.files.has(table) && matches(table)
      return !isCell && matches(name)
    })
  }

  /** The files of the newest step at or before `step`. */
  at(name: string, step: number): MediaFile[] {
    const all = this.files.get(name) ?? []
    const last = all.findLastIndex((file) => file.step <= step)
    if (last < 0) return []
    return all.slice(
      all.findIndex((file) => file.step === all[last]!.step),
      last + 1,
    )
  }

  newestPlots(): MediaFile[] {
    const names = [...this.files].flatMap(([name, all]) => (isLinePlot(all.at(-1)) ? name : []))
    return names.flatMap((name) => this.at(name, Infinity).filter(isLinePlot))
  }

  /** Whether this run takes one of the places in an answer. */
  hasAny({ show }: MediaAsked): boolean {
    return show === 'plots' ? this.newestPlots().length > 0 : this.files.size > 0
  }

  imageOfCell(text: string, step: number, rank: number): MediaFile | undefined {
    const name = this.#images.get(text)
    return name === undefined ? undefined : ofRank(this.at(name, step), rank)
  }

  history(name: string, rank: number): MediaFile[] {
    const byStep = Map.groupBy(this.files.get(name) ?? [], ({ step }) => step)
    return sampled([...byStep.keys()].reverse()).flatMap(
      (step) => ofRank(withJoinedParts(byStep.get(step) ?? []), rank) ?? [],
    )
  }
}

/** `files` are of one name and step. */
function withJoinedParts(files: MediaFile[]): MediaFile[] {
  const parts = files.toSorted((a, b) => (a.part ?? 0) - (b.part ?? 0))
  return parts.length > 1 && parts[0]?.part !== undefined ? [{ ...parts[0], parts }] : files
}

function ofRank(files: readonly MediaFile[], rank: number): MediaFile | undefined {
  // Equal files of several ranks are listed under the lowest of them.
  const own = files.findLast((file) => file.rank === rank)
  return own ?? files.find((file) => file.ranks > 1 && file.rank < rank) ?? files[0]
}

/** By run ID, in the order in which runs stand side by side. */
export type Catalogs = ReadonlyMap<string, MediaCatalog>

function pageOf<One>(pages: readonly One[][], wanted = 0): Paged & { items: One[] } {
  const page = Math.max(0, Math.min(pages.length - 1, Math.floor(wanted)))
  return { page, pages: pages.length, items: pages[page] ?? [] }
}

const chunked = <One>(all: readonly One[], size: number): One[][] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, at) => all.slice(at * size, (at + 1) * size))

/** A name's tiles stay on one page unless they alone exceed it. */
function cardPages(cards: readonly MediaCard[]): MediaCard[][] {
  const pages: MediaCard[][] = []
  let used = Infinity
  for (const card of cards) {
    for (const tiles of chunked(card.tiles, MEDIA_TILES_SHOWN)) {
      used += tiles.length
      if (used > MEDIA_TILES_SHOWN) {
        pages.push([])
        used = tiles.length
      }
      pages.at(-1)!.push({ ...card, tiles })
    }
  }
  return pages
}

function sampled(steps: number[]): number[] {
  if (steps.length <= MEDIA_STEPS_LISTED) return steps
  const stride = (steps.length - 1) / (MEDIA_STEPS_LISTED - 1)
  return Array.from({ length: MEDIA_STEPS_LISTED }, (_, at) => steps[Math.round(at * stride)]!)
}

function sectionAnswer(catalogs: Catalogs, asked: MediaAsked): MediaAnswers['section'] {
  const kinds = new Map<string, MediaKind>()
  const found = new Set<number>()
  for (const catalog of catalogs.values()) {
    for (const name of catalog.names(asked.filter ?? '')) {
      if (sectionOf(name) !== (asked.section ?? '')) continue
      const files = catalog.files.get(name)!
      kinds.set(name, files[0]!.kind)
      // A name that never has a step is shown at every position and needs none of its own.
      if (files.at(-1)!.step !== NO_STEP) for (const { step } of files) found.add(step)
    }
  }
  const steps = [...found].toSorted((a, b) => a - b)
  const at = Math.max(
    0,
    steps.findLastIndex((one) => one <= (asked.step ?? Infinity)),
  )
  const step = steps[at] ?? NO_STEP
  const order = (name: string): number => KINDS.findIndex(([kind]) => kind === kinds.get(name))
  const names = [...kinds.keys()].toSorted((a, b) => order(a) - order(b) || byName(a, b))
  const cards = names.map((name) => ({
    name,
    kind: kinds.get(name)!,
    tiles: [...catalogs].flatMap(([run, catalog]) => {
      if (!catalog.files.has(name)) return []
      const files = withJoinedParts(catalog.at(name, step))
      return (files.length > 0 ? files : [null]).map((file) => ({ run, file }))
    }),
  }))
  const { items, ...paged } = pageOf(cardPages(cards), asked.page)
  const [previous, next] = [steps[at - 1] ?? null, steps[at + 1] ?? null]
  return { ...paged, names: names.length, steps: sampled(steps), step, previous, next, cards: items }
}

function plotCards(catalogs: Catalogs): MediaCard[] {
  const all = [...catalogs].flatMap(([run, catalog]) => catalog.newestPlots().map((file) => ({ run, file })))
  return [...Map.groupBy(all, ({ file }) => file.name)]
    .map(([name, tiles]): MediaCard => ({ name, kind: 'table', tiles }))
    .toSorted((a, b) => byName(a.name, b.name))
}

/** `notes` are passed on with the list of sections. */
export function mediaAnswer(
  catalogs: Catalogs,
  asked: MediaAsked,
  notes: Pick<MediaAnswers['sections'], 'hasMoreRuns' | 'omitted'>,
): MediaAnswers[keyof MediaAnswers] {
  if (asked.show === 'section') return sectionAnswer(catalogs, asked)
  if (asked.show === 'plots') return { cards: plotCards(catalogs), hasMoreRuns: notes.hasMoreRuns }
  const all = [...catalogs.values()]
  if (asked.show === 'history') return { files: all[0]?.history(asked.name ?? '', asked.rank ?? 0) ?? [] }
  if (asked.show === 'cells') {
    const images = (asked.cell ?? []).flatMap((text): [string, MediaFile][] => {
      const file = all[0]?.imageOfCell(text, asked.step ?? Infinity, asked.rank ?? 0)
      return file === undefined ? [] : [[text, file]]
    })
    return { images }
  }
  const sections = new Set(all.flatMap((catalog) => catalog.names(asked.filter ?? '').map(sectionOf)))
  const { items, ...paged } = pageOf(
    chunked([...sections].toSorted(byName), MEDIA_SECTIONS_SHOWN),
    asked.page,
  )
  return { ...paged, ...notes, sections: items, runs: [...catalogs.keys()] }
}
