/** Filters long tables and cuts them into pages. Pure. */
import { ARTIFACT_ROWS_SHOWN } from '../limits.ts'
import type { ArtifactsAsked, Paged } from './types.ts'

export type Paging = Pick<ArtifactsAsked, 'filter' | 'page'>
export const FIRST_PAGE: Paging = { filter: '', page: 0 }

/** `textOf` gives the text of a row in which the words of the filter are looked for. */
export function paged<Row>(all: readonly Row[], asked: Paging, textOf: (row: Row) => string): Paged<Row> {
  const words = asked.filter.toLowerCase().match(/\S+/g)
  const found = words === null ? all : all.filter((row) => {
    const text = textOf(row).toLowerCase()
    return words.every((word) => text.includes(word))
  })
  const last = Math.ceil(found.length / ARTIFACT_ROWS_SHOWN) - 1
  const page = Math.max(0, Math.min(Math.floor(asked.page), last))
  const first = page * ARTIFACT_ROWS_SHOWN
  return { rows: found.slice(first, first + ARTIFACT_ROWS_SHOWN), page, total: found.length }
}
