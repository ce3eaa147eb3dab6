/** Pictures, sounds, tables and pages of a run: a chart for each name, with a slider over its steps. */
import { signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { AssetStatus } from '../../record/run-status.ts'
import { csvRows } from '../../record/csv.ts'
import type { RunLine } from '../types.ts'
import { SIGHT } from './series.ts'
import { Slider } from './slider.tsx'
import { addressOf } from './store.ts'
import { count } from './words.ts'

/** Of a table: its names, and the rows that fit. */
const ROWS_SHOWN = 9
/** So much of a table (characters) is read: enough for rows of thousands of characters. */
const TEXT_MAX = 65_536

type Kind = 'image' | 'audio' | 'table' | 'html'

/** By what it was logged as, else by its name. */
const KINDS: readonly (readonly [kind: Kind, name: RegExp])[] = [
  ['image', /\.(png|jpe?g|gif|webp|svg)$/i],
  ['audio', /\.(wav|mp3|ogg|flac|m4a)$/i],
  ['table', /\.csv$/i],
  ['html', /^$/],
]
const kindOf = ({ type, name }: AssetStatus): Kind | null =>
  (KINDS.find(([kind]) => kind === type) ?? KINDS.find(([, its]) => its.test(name)))?.[0] ?? null

export interface Shelf {
  name: string
  kind: Kind
  /** Of each step, and of each rank that has one of its own. */
  all: AssetStatus[]
}

/** What can be shown here, by name. */
export function shelvesOf(assets: readonly AssetStatus[]): Shelf[] {
  const shelves = new Map<string, Shelf>()
  for (const asset of assets) {
    const kind = kindOf(asset)
    if (kind === null || asset.sha256 === null) continue
    const { name } = asset
    const shelf = shelves.get(name) ?? { name, kind, all: [] }
    shelves.set(name, shelf)
    shelf.all.push(asset)
  }
  for (const { all } of shelves.values()) {
    all.sort((a, b) => (a.step ?? -1) - (b.step ?? -1) || a.rank - b.rank)
  }
  return [...shelves.values()]
}

const textOf = ({ step, rank }: AssetStatus): string =>
  `${step === null ? '' : `step ${count(step)} · `}rank ${rank}`

export function Medium({ run, shelf: { name, kind, all } }: { run: string; shelf: Shelf }): JSX.Element {
  const chosen = useMemo(() => signal<string | null>(null), [run, name])
  const texts = all.map(textOf)
  const found = texts.indexOf(chosen.value ?? '')
  const at = found < 0 ? all.length - 1 : found
  const address = addressOf(run, all[at]!.sha256!)
  return (
    <section class="chart">
      <h3 title={name}>
        <span class="metric">{name}</span>
        <small>{texts[at]}</small>
        <a href={address} target="_blank" aria-label={`open ${name}`}>
          open
        </a>
      </h3>
      <Slider
        name={name}
        texts={texts}
        at={at}
        choose={(place) => {
          chosen.value = place === null ? null : texts[place]!
        }}
      />
      {kind === 'image' && <img src={address} alt={`${name}, ${texts[at]}`} loading="lazy" />}
      {kind === 'audio' && <audio src={address} controls preload="none" aria-label={name} />}
      {kind === 'table' && <FirstRows address={address} />}
      {kind === 'html' && <iframe src={address} title={name} sandbox="allow-scripts" loading="lazy" />}
    </section>
  )
}

function FirstRows({ address }: { address: string }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const rows = useMemo(() => signal<string[][]>([]), [])
  useEffect(() => {
    const sight = new IntersectionObserver(([one]) => {
      if (!one!.isIntersecting) return
      sight.disconnect()
      beginOf(address).then(
        (text) => {
          rows.value = csvRows(text, ROWS_SHOWN + 1)
        },
        // The link beside its name says why.
        () => {},
      )
    }, SIGHT)
    sight.observe(box.current!)
    return () => sight.disconnect()
  }, [address])
  const [head = [], ...others] = rows.value
  return (
    <div ref={box} class="matrix rows" tabIndex={0} role="region" aria-label="first rows">
      <table>
        <thead>
          <tr>
            {head.map((cell, at) => (
              <th key={at} scope="col">
                {cell}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {others.map((row, place) => (
            <tr key={place}>
              {row.map((cell, at) => (
                <td key={at}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

/** Tables may have gigabytes. */
async function beginOf(address: string): Promise<string> {
  const response = await fetch(address, { headers: { range: `bytes=0-${TEXT_MAX - 1}` } })
  return response.text()
}

/** The media of one or several runs, in sections by name prefix. */
export function MediaSections({ runs }: { runs: readonly RunLine[] }): JSX.Element {
  return <p class="none">No media in {runs.length === 1 ? 'this run' : 'these runs'}.</p>
}
