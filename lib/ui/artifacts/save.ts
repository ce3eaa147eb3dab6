/** What a saved page holds of artifacts: what its runs made and read, and not the rest of the store. */
import { SAVED_FILES_READ_MAX, SAVED_VERSIONS_MAX } from '../limits.ts'
import { artifactsKey, type SavedFacts } from '../model/core-saved.ts'
import type { RunSource } from '../server/run-index.ts'
import { FIRST_PAGE } from './core-paging.ts'
import { ArtifactData } from './data.ts'

export async function savedArtifacts(source: RunSource, runs: string[]): Promise<SavedFacts['artifacts']> {
  const data = new ArtifactData(source)
  const saved: SavedFacts['artifacts'] = {}
  const wanted: { id: string; place: number }[] = []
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
