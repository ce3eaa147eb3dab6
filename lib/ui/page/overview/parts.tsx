/** The building blocks of the overview's cards. */
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { OVERVIEW_ROWS_SHOWN } from '../../limits.ts'
import { count } from '../words.ts'

interface CardProps {
  title: string
  total?: number
  /** Stands at the right of the title. */
  action?: ComponentChildren
  children: ComponentChildren
}

export const Card = ({ title, total, action, children }: CardProps): JSX.Element => (
  <section class="card" aria-label={title}>
    <div class="overview-title">
      <h2>
        {title} {total !== undefined && <small>{count(total)}</small>}
      </h2>
      {action}
    </div>
    {children}
  </section>
)

interface ListProps<Row> {
  title: string
  rows: readonly Row[]
  /** The text that a search looks through. */
  textOf: (row: Row) => string
  show: (rows: Row[], isSearching: boolean) => JSX.Element
}

/** A card with a search box. Without rows, there is no card. */
export function ListCard<Row>({ title, rows, textOf, show }: ListProps<Row>): JSX.Element | null {
  const [search, setSearch] = useState('')
  if (rows.length === 0) return null
  const words = search.toLowerCase().split(/\s+/)
  const found = rows.filter((row) => words.every((word) => textOf(row).toLowerCase().includes(word)))
  const box = (
    <input
      type="search"
      placeholder="Search"
      aria-label={`Search ${title.toLowerCase()}`}
      value={search}
      onInput={({ currentTarget }) => setSearch(currentTarget.value)}
    />
  )
  return (
    <Card title={title} total={rows.length} action={box}>
      <div class="overview-rows" tabIndex={0}>
        {found.length > 0 && show(found.slice(0, OVERVIEW_ROWS_SHOWN), search !== '')}
      </div>
      {found.length === 0 && <p class="overview-note">Nothing matches the search.</p>}
      {found.length > OVERVIEW_ROWS_SHOWN && (
        <p class="overview-note">Search to find the other {count(found.length - OVERVIEW_ROWS_SHOWN)}.</p>
      )}
    </Card>
  )
}

export type Fact = readonly [name: string, value: ComponentChildren]

/** Facts without a value are skipped. */
export const Facts = ({ facts }: { facts: readonly Fact[] }): JSX.Element => (
  <dl class="overview-facts">
    {facts
      .filter(([, value]) => value !== undefined && value !== null && value !== false)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
)
