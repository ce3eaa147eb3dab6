/** Filters long tables and cuts them into pages. Pure. */
import { ARTIFACT_ROWS_SHOWN } from '../limits.ts'
import type { ArtifactsAsked, Paged } from './types.ts'

export type Paging = Pick<ArtifactsAsked, 'filter' | 'page'>
export const FIRST_PAGE: Paging = { filter: '', page: 0 }

/** `step=100` does not match `step=1000`. */
function hasWord(text: string, word: string): boolean {
  if (!/=[\d.-]*\d$/.test(word)) return text.includes(word)
  return text.split(word).slice(1).some((rest) => !/^\.?\d/.test(rest))
}

/** `textOf` gives the text of a row in which the words of the filter are looked for. */
export function filtered<Row>(
  all: readonly Row[],
  filter: string,
  textOf: (row: Row) => string,
): readonly Row[] {
  const words = filter.toLowerCase().match(/\S+/g)
  return words === null ? all : all.filter((row) => {
    const text = textOf(row).toLowerCase()
    return words.every((word) => hasWord(text, word))
  })
}

export const paged = <Row>(all: readonly Row[], asked: Paging, textOf: (row: Row) => string): Paged<Row> =>
  pageOf(filtered(all, asked.filter, textOf), asked)

export function pageOf<Row>(found: readonly Row[], asked: Paging): Paged<Row> {
  const last = Math.ceil(found.length / ARTIFACT_ROWS_SHOWN) - 1
  const page = Math.max(0, Math.min(Math.floor(asked.page), last))
  const first = page * ARTIFACT_ROWS_SHOWN
  return { rows: found.slice(first, first + ARTIFACT_ROWS_SHOWN), page, total: found.length }
}
