/** What a saved page holds of artifacts: what it shows, or its runs made and read. Not the whole store. */
import { SAVED_FILES_READ_MAX, SAVED_VERSIONS_MAX } from '../limits.ts'
import { pageOf, type View } from '../model/core-link.ts'
import { artifactsKey, type SavedFacts } from '../model/core-saved.ts'
import type { RunSource } from '../server/run-index.ts'
import { FIRST_PAGE } from './core-paging.ts'
import { ArtifactData } from './data.ts'

export async function savedArtifacts(
  source: RunSource, runs: string[], view: View,
): Promise<SavedFacts['artifacts']> {
  const saved: SavedFacts['artifacts'] = {}
  const shown = pageOf(view) === 'artifacts' ? view.artifact : null
  if (shown === null && runs.length === 0) return saved
  const data = new ArtifactData(source)
  const wanted: { id: string; place: number }[] = []
  if (shown !== null) {
    const { filter, page, versionSort: sort, showsAllMetrics: all } = view
    const show = shown === '' ? 'overview' : shown.includes(':') ? 'version' : 'name'
    const asked = { show, of: shown, filter, page, sort, all } as const
    let answer = await data.answer(asked)
    while ('storage' in answer && answer.storage === null) answer = await data.answer(asked)
    saved[artifactsKey(asked)] = answer
    const rows = 'versions' in answer ? answer.versions.rows : []
    for (const [place, { id }] of rows.entries()) wanted.push({ id, place })
  }
  for (const of of runs) {
    const asked = { ...FIRST_PAGE, show: 'run', of } as const
    const answer = saved[artifactsKey(asked)] = await data.answer(asked)
    if ('problem' in answer) continue
    for (const list of [answer.made.rows, answer.read.filter(({ kind }) => kind === 'version')]) {
      for (const [place, { id }] of list.entries()) wanted.push({ id, place })
    }
  }
  // Each run gets its newest version before any run gets a second one.
  const ids = new Set(wanted.sort((a, b) => a.place - b.place).map(({ id }) => id))
  let filesRead = 0
  for (const of of [...ids].slice(0, SAVED_VERSIONS_MAX)) {
    const asked = { ...FIRST_PAGE, show: 'version', of } as const
    const answer = saved[artifactsKey(asked)] = await data.answer(asked, filesRead < SAVED_FILES_READ_MAX)
    if ('files' in answer) filesRead += answer.files
  }
  return saved
}
