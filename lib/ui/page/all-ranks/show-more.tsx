import type { JSX } from 'preact'
import { count } from '../words.ts'
import { MORE_FACTOR } from './limits.ts'

interface Props {
  shown: number
  total: number
  /** What the rows are, such as `ranks, slowest first`. */
  what: string
  onMore: (shown: number) => void
}

/** The last line of a table that has further rows. */
export function ShowMore({ shown, total, what, onMore }: Props): JSX.Element | null {
  if (shown >= total) return null
  return (
    <p class="more-rows">
      <button type="button" onClick={() => onMore(shown * MORE_FACTOR)}>
        Show more
      </button>
      <small>
        {count(shown)} of {count(total)} {what}
      </small>
    </p>
  )
}
