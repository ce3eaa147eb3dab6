/** All ranks over the steps, one metric as colour: a rank that is slow is a stripe, and shows since when. */
import { signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { RankMap } from '../core-frame.ts'
import type { View } from '../core-link.ts'
import { METRIC } from '../core-list.ts'
import { lateSince, shownBy, slowSince, type Basis } from '../core-rank-map.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { FullStatus } from '../types.ts'
import { colourOf, orderOf, paint, rangeOf } from './cells.ts'
import { client, follow, go, view } from './store.ts'
import { brief, count } from './words.ts'

const ORDERS: readonly (readonly [View['order'], string])[] = [
  ['rank', 'by rank'],
  ['highest', 'highest first'],
  ['host', 'by host'],
]

export function MapOfRanks({ run, status }: { run: string; status: FullStatus }): JSX.Element | null {
  const names = status.metrics.map(({ metric }) => metric)
  const map = useMemo(() => signal<RankMap | null>(null), [run])
  const { order, map: asked } = view.value
  const { metric, basis } = shownBy(asked, names)
  useEffect(() => {
    if (metric === '') return undefined
    return follow(run, async () => {
      map.value = await client.map(run, metric, basis)
    })
  }, [run, metric, basis])
  if (metric === '') return null
  const unit = { value: '', ratio: ' ×', late: ' ms' }[basis]
  return (
    <section class="map">
      <div class="bar">
        <select
          aria-label="heatmap metric"
          value={basis === 'late' ? 'late' : `${METRIC}${metric}`}
          disabled={client.isSaved}
          onChange={(event) => go({ map: event.currentTarget.value })}
        >
          <option value="late">step delay</option>
          {names.map((name) => (
            <option key={name} value={`${METRIC}${name}`}>
              {name}
            </option>
          ))}
        </select>
        {ORDERS.map(([one, text]) => (
          <button
            type="button"
            key={one}
            class={one === order ? 'sorted' : ''}
            aria-pressed={one === order}
            onClick={() => go({ order: one })}
          >
            {text}
          </button>
        ))}
        <span class="legend">
          {
            {
              value: 'value',
              ratio: 'ratio to the median rank at the same step',
              late: 'delay in logging a step, relative to the median rank',
            }[basis]
          }
        </span>
      </div>
      {map.value !== null
        && (map.value.ranks.length === 0 ? (
          <p class="none">No rank has logged this metric.</p>
        ) : (
          <Cells map={map.value} order={order} basis={basis} unit={unit} status={status} />
        ))}
    </section>
  )
}

interface Place {
  rank: number
  step: number
  text: string
}

function Cells({
  map,
  order,
  basis,
  unit,
  status,
}: {
  map: RankMap
  order: View['order']
  basis: Basis
  unit: string
  status: FullStatus
}): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null)
  const under = useMemo(() => signal<Place | null>(null), [])
  const chosen = useMemo(() => signal<Place | null>(null), [])
  const { ranks, steps, cells } = map
  const role = status.metrics.find(({ metric }) => metric === map.metric)?.role ?? DEFAULT_ROLE
  const hostOf = (rank: number): string =>
    status.members.findLast((one) => one.rank === rank && (one.role ?? DEFAULT_ROLE) === role)?.host ?? ''
  const rows = useMemo(() => orderOf(map, order, hostOf), [map, order])
  const range = useMemo(() => rangeOf(map, basis), [map, basis])
  const height = Math.min(520, rows.length * 22)
  useEffect(() => paint(canvas.current!, map, rows, range, height), [map, rows])
  const placeAt = (event: MouseEvent): Place => {
    const box = canvas.current!.getBoundingClientRect()
    const [across, down] = [(event.clientX - box.left) / box.width, (event.clientY - box.top) / box.height]
    const row = rows[Math.max(0, Math.min(rows.length - 1, Math.floor(down * rows.length)))]!
    const at = Math.max(0, Math.min(steps.length - 1, Math.floor(across * steps.length)))
    const value = cells[row * steps.length + at]!
    const [rank, step] = [ranks[row]!, steps[at]!]
    const shown = Number.isNaN(value) ? 'no value' : `${brief(value)}${unit}`
    return { rank, step, text: `rank ${rank} on ${hostOf(rank)}, step ${count(step)}: ${shown}` }
  }
  const highest = useMemo(() => orderOf(map, 'highest', hostOf)[0]!, [map])
  const since = useMemo(() => (basis === 'late' ? lateSince : slowSince)(map, highest), [map, basis])
  const told = `highest: rank ${ranks[highest]}${since === null ? '' : `, since step ${count(since)}`}`
  return (
    <>
      <div class="cells">
        <div class="side">{rows.length <= 32 && rows.map((row) => <span key={row}>{ranks[row]}</span>)}</div>
        <canvas
          ref={canvas}
          style={{ height: `${height}px` }}
          role="img"
          aria-label={`${map.metric} of ${rows.length} ranks; ${told}`}
          onMouseMove={(event) => {
            under.value = placeAt(event)
          }}
          onMouseLeave={() => {
            under.value = null
          }}
          onClick={(event) => {
            chosen.value = placeAt(event)
          }}
        />
      </div>
      <div class="bar under">
        <span>{(under.value ?? chosen.value)?.text ?? told}</span>
        <Scale low={range[0]} high={range[1]} unit={unit} />
        {chosen.value !== null && !client.isSaved && <Leads {...chosen.value} />}
      </div>
    </>
  )
}

/** From a cell to what its rank logged and said there. */
function Leads({ rank, step }: Place): JSX.Element {
  return (
    <>
      <button type="button" onClick={() => go({ rank, tab: 'charts' })}>
        charts of rank {rank}
      </button>
      <button type="button" onClick={() => go({ rank, step, tab: 'console', filter: '' })}>
        output at step {count(step)}
      </button>
    </>
  )
}

function Scale({ low, high, unit }: { low: number; high: number; unit: string }): JSX.Element {
  const colours = [0, 0.25, 0.5, 0.75, 1].map((part) => `rgb(${colourOf(part).map(Math.round).join()})`)
  return (
    <span class="scale">
      {brief(low)}
      {unit}
      <i style={{ background: `linear-gradient(to right, ${colours.join()})` }} />
      {brief(high)}
      {unit}
    </span>
  )
}
