/** Charts in collapsible sections: the pinned ones, then one section for each metric prefix. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { inSight } from '../model/core-list.ts'
import { byPrefix } from '../model/core-workspace.ts'
import type { RunLine } from '../types.ts'
import { Icon } from './icon.tsx'
import { preference } from './preferences.ts'
import { metricSearch } from './store.ts'
import { count } from './words.ts'

/** Charts that a section shows at first. Each "Show more" doubles them. */
const PAGE = 24
/** Sections after this many charts are rendered only when they come near the screen. */
const EAGER_CHARTS = 24

const pinned = preference<string[]>('pinned', [])
const collapsed = preference<string[]>('collapsed', [])

export const metricsOf = (runs: readonly RunLine[]): string[] =>
  inSight(new Set(runs.flatMap(({ metrics }) => metrics.map(({ metric }) => metric))))

interface Props {
  names: readonly string[]
  /** Returns the keyed chart, or charts, of a name. */
  chartOf: (name: string) => ComponentChildren
}

export function Sections({ names, chartOf }: Props): JSX.Element {
  const search = metricSearch.value.trim()
  const words = search.toLowerCase().split(/\s+/)
  const found = names.filter((name) => words.every((word) => name.toLowerCase().includes(word)))
  if (found.length === 0) {
    return (
      <div class="empty">
        <h2>{names.length > 0 ? 'No metric matches the search' : 'No metrics yet'}</h2>
        {names.length === 0 && <p>Charts appear here as soon as values are logged.</p>}
      </div>
    )
  }
  const prefixes = byPrefix(found)
  const sections = [
    { id: 'pinned', title: 'Pinned', names: pinned.value.filter((name) => found.includes(name)) },
    ...[...prefixes].map(([prefix, its]) => ({ id: `${prefix}/`, title: prefix || 'Charts', names: its })),
  ].filter((section) => section.names.length > 0)
  let before = 0
  return (
    <div class="sections">
      {sections.map(({ id, title, names: its }) => {
        const isEager = before < EAGER_CHARTS
        before += its.length
        // A search opens every section that has a match.
        return (
          <Section
            key={`${id} ${search !== ''}`}
            id={search === '' ? id : null}
            title={title}
            size={its.length}
          >
            <Grid names={its} chartOf={chartOf} isEager={isEager} />
          </Section>
        )
      })}
    </div>
  )
}

interface SectionProps {
  /** The key under which the collapsed state is stored; null: it starts open and is not stored. */
  id: string | null
  title: string
  size: number
  children: ComponentChildren
}

export function Section({ id, title, size, children }: SectionProps): JSX.Element {
  const [isClosedHere, setClosedHere] = useState(false)
  const isOpen = id === null ? !isClosedHere : !collapsed.value.includes(id)
  const toggle = (): void => {
    if (id === null) setClosedHere(isOpen)
    else collapsed.value = isOpen ? [...collapsed.value, id] : collapsed.value.filter((one) => one !== id)
  }
  return (
    <section class="section" aria-label={title}>
      <h2>
        <button type="button" class="disclosure" aria-expanded={isOpen} onClick={toggle}>
          <Icon name="chevron" />
          <span class="ellipsis">{title}</span> <span class="badge">{count(size)}</span>
        </button>
      </h2>
      {isOpen && children}
    </section>
  )
}

function Grid({ names, chartOf, isEager }: Props & { isEager: boolean }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const [wasSeen, setSeen] = useState(isEager)
  const [limit, setLimit] = useState(PAGE)
  useEffect(() => {
    if (wasSeen) return undefined
    const sight = new IntersectionObserver((seen) => {
      if (seen.some(({ isIntersecting }) => isIntersecting)) setSeen(true)
    })
    sight.observe(box.current!)
    return () => sight.disconnect()
  }, [wasSeen])
  if (!wasSeen) return <div class="charts-placeholder" ref={box} />
  return (
    <>
      <div class="charts">{names.slice(0, limit).flatMap(chartOf)}</div>
      {names.length > limit && (
        <button type="button" class="show-more" onClick={() => setLimit(2 * limit)}>
          Show more ({count(limit)} of {count(names.length)} shown)
        </button>
      )}
    </>
  )
}
