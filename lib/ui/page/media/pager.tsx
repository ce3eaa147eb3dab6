import type { JSX } from 'preact'
import { count } from '../words.ts'

interface Props {
  /** What is paged, for screen readers. */
  of: string
  page: number
  pages: number
  turn: (page: number) => void
}

export function Pager({ of, page, pages, turn }: Props): JSX.Element | null {
  if (pages < 2) return null
  const button = (label: string, sign: string, to: number): JSX.Element => (
    <button
      type="button"
      class="icon"
      aria-label={label}
      title={label}
      disabled={to === page || to < 0 || to >= pages}
      onClick={() => turn(to)}
    >
      {sign}
    </button>
  )
  return (
    <nav class="media-pager" aria-label={`Pages of ${of}`}>
      {button('First page', '«', 0)}
      {button('Previous page', '‹', page - 1)}
      <span>
        Page {count(page + 1)} of {count(pages)}
      </span>
      {button('Next page', '›', page + 1)}
      {button('Last page', '»', pages - 1)}
    </nav>
  )
}
