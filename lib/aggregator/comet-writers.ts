/** Stores the choice of the rank that writes what only Comet gets (state/metadata/comet-writers.ts). */
import type { Part } from './part.ts'
import type { PartsContext } from './parts-context.ts'

export function cometWriters({ state, committer, clock }: PartsContext): Part {
  const decide = (isFinal: boolean): boolean => {
    const at = clock()
    const notes = state.comet?.writers.decide(at, isFinal) ?? []
    for (const body of notes) committer.push({ type: 'note', kind: 'comet-writer', body, at })
    return notes.length > 0
  }
  return {
    tick: () => void decide(false),
    finish: async () => {
      if (decide(true)) await committer.settled()
    },
  }
}
