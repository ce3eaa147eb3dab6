/** The complete versions of a run as a stream for backends, and how far a backend has come in it. */
import { takesVersions, type StreamVersion } from '../../backend/index.ts'
import type { CompleteVersion } from '../../record/artifact.ts'
import { asideOf, sideStreamOf } from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'
import type { FileBooks } from '../../state/types.ts'

/** Numbered from 1, without end: `complete` grows while the run lasts. */
export function* readVersions(
  complete: readonly CompleteVersion[], from: number,
): Generator<StreamVersion | 'idle', never> {
  for (let n = from; ;) yield n > complete.length ? 'idle' : { ...complete[n - 1]!, n: n++ }
}

/** Null: the run has no complete version, or the backend takes none. */
export function versionBooksOf(state: State, backend: string): FileBooks | null {
  const logged = state.artifacts.complete.length
  if (logged === 0 || !takesVersions(backend)) return null
  const standing = state.standing(sideStreamOf(backend, 'versions'))
  const [settled, rejected] = [standing.settled - asideOf(standing), standing.rejectedItems]
  return { logged, delivered: settled - rejected, rejected, pending: logged - settled }
}
