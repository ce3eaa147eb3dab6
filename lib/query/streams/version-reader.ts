/** The complete versions of a run as a stream for backends, and how far a backend has come in it. */
import { versionsFor, type StreamVersion } from '../../backend/index.ts'
import type { CompleteVersion } from '../../record/artifact.ts'
import { asideOf, sideStreamOf } from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'
import type { FileBooks } from '../../state/types.ts'

/** Numbered from 1, without end: `complete` grows while the run lasts. */
export function* readVersions(
  complete: () => readonly CompleteVersion[], from: number,
): Generator<StreamVersion | 'idle', never> {
  for (let n = from; ;) {
    const version = complete()[n - 1]
    yield version === undefined ? 'idle' : { ...version, n: n++ }
  }
}

/** Null: the run has no complete version that the backend takes. */
export function versionBooksOf(state: State, backend: string): FileBooks | null {
  const complete = versionsFor(backend, state.artifacts.complete)
  const logged = complete.length
  if (logged === 0) return null
  const standing = state.standing(sideStreamOf(backend, 'versions'))
  const [settled, rejected] = [standing.settled - asideOf(standing), standing.rejectedItems]
  const { lost: ids } = state.artifacts
  const isLost = ({ name, version }: CompleteVersion): boolean => ids.includes(`${name}:${version}`)
  const passed = backend === 'bucket' && ids.length > 0 ? complete.slice(0, standing.settled) : []
  const lost = Math.min(settled - rejected, passed.filter(isLost).length)
  const delivered = settled - rejected - lost
  return { logged, delivered, rejected, pending: logged - settled, ...lost > 0 && { lost } }
}
