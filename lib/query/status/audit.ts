/**
 * The books of a run, counted anew from the blobs of its ledger.
 *
 * In: a ledger, live or finished. Out: an audit: per life of a rank, per backend, and what does not balance.
 */
import { basename, dirname } from 'node:path'
import { isOfEntries, isOfEvents, readChosen, takesAssets, takesFilesOnly } from '../../backend/index.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { BackendBooks } from '../../state/accounting/backend-books.ts'
import { problemsOf } from '../../state/accounting/books.ts'
import { asideOf } from '../../state/accounting/delivered.ts'
import { sideStreamOf } from '../../state/accounting/delivered.ts'
import { pendingPoints } from './omissions.ts'
import type { State } from '../../state/index.ts'
import { compareRoles } from '../../state/membership/roles.ts'
import { inParts } from '../../state/rows/row-stream.ts'
import type { Audit, InstanceBooks, Notes } from '../../state/types.ts'
import { damagesOf } from './damages.ts'
import { newState } from '../reading.ts'
import { versionBooksOf } from '../streams/version-reader.ts'

const NO_POINTS = { delivered: 0, thinned: 0, superseded: 0, rejected: 0, pending: 0, resent: 0 }

/** `read` is told how many entries were read so far. */
export function audit(ledger: Ledger, read: (entries: number) => void = () => {}): Audit {
  const chosen = Object.keys(readChosen(ledger.meta()))
  const names = chosen.filter((name) => !isOfEvents(name) && !isOfEntries(name) && !takesFilesOnly(name))
  const others = new BackendBooks(
    names, ledger.meta()['restored'] !== undefined)
  const state = newState(names.length === 0 ? undefined : (group) => others.take(group))
  const strangers = new Map<string, number>()
  let entries = 0
  for (const entry of ledger.entries()) {
    read(++entries)
    for (const part of names.length === 0 ? [entry] : inParts(entry)) state.apply(part)
    if (entry.type === 'note') {
      if (entry.kind === 'outbox') others.note(entry.body as Notes['outbox'])
    } else if (state.member(entry.instance) === null) {
      strangers.set(entry.instance, (strangers.get(entry.instance) ?? 0) + 1)
    }
  }
  const books = state.books()
  const problems = books.flatMap(problemsOf)
  for (const [instance, count] of strangers) {
    problems.push(
      `instance ${instance}: the ledger has ${count} batches but no record that the instance joined`)
  }
  const { members, stream } = state.inside()
  const sent = stream === null ? { backends: [], problems: [] }
    : others.audit(books, members.list, stream, state.standings)
  for (const problem of sent.problems.concat(damagesOf(state, ledger.path))) problems.push(problem)
  const backends: Audit['backends'] = [
    localBooks(books), ...sent.backends.map((one) => ({ ...one, ...filesOf(state, one.name) })),
    ...chosen.filter(takesFilesOnly).map((name) => ({ name, ...NO_POINTS, ...filesOf(state, name) })),
    ...chosen.filter(isOfEntries).map((name) => entriesBooks(books, name, state)),
  ]
  const artifactProblems = state.artifacts.problems()
  return {
    run: ledger.meta()['run'] ?? basename(dirname(ledger.path)), status: statusOf(state),
    ranks: ranksOf(books), backends, balanced: problems.length === 0,
    complete: [...backends, ...books].every(({ pending }) => pending === 0)
      && backends.every(({ name }) => pendingPoints(state, name) === 0)
      && !(state.artifacts.view()?.pending ?? []).some(({ error }) => error === undefined)
      && backends.every(({ assets, versions }) => (assets?.pending ?? 0) + (versions?.pending ?? 0) === 0),
    problems, ...artifactProblems.length > 0 && { artifactProblems },
  }
}

function filesOf(state: State, backend: string): Pick<Audit['backends'][number], 'assets' | 'versions'> {
  const versions = versionBooksOf(state, backend)
  return { ...assetsOf(state, backend), ...versions !== null && { versions } }
}

/** Each once, whoever logged it: logged = delivered + rejected + pending. Nothing where there is none. */
function assetsOf(state: State, backend: string): Pick<Audit['backends'][number], 'assets'> {
  const logged = state.runMetadata.assetCount
  if (logged === 0 || !takesAssets(backend)) return {}
  const standing = state.standing(sideStreamOf(backend, 'assets'))
  const { settled, rejectedItems: rejected, receipt } = standing
  const unsent = asideOf(standing) + (receipt?.pending ?? 0)
  const delivered = settled - rejected - unsent
  return { assets: { logged, delivered, rejected, pending: logged - settled + unsent } }
}

/**
 * Points that an aggregator has shown as admitted are in its ledger: if not, the end of that was lost, which
 * nothing in it can tell.
 */
export function lessThanShown(books: Audit, picture: RunStatus | null): string[] {
  if (picture === null || picture.run !== books.run) return []
  return picture.members.flatMap(({ rank, instance, admitted }) => {
    const found = books.ranks.find((one) => one.instance === instance)?.admitted ?? 0
    return found >= admitted ? [] : [`rank ${rank} (instance ${instance}): status.json reported ${admitted} `
      + `admitted points, but the ledger has ${found}: the end of the ledger was lost; back up the run and `
      + 'check the disk']
  })
}

/** A row is delivered to `local` when its seal is in the ledger. */
function localBooks(books: readonly InstanceBooks[]): Audit['backends'][number] {
  const sum = (field: 'delivered' | 'superseded' | 'rejected' | 'pending'): number =>
    books.reduce((total, { local }) => total + local[field], 0)
  return {
    name: 'local', delivered: sum('delivered'), thinned: 0, superseded: sum('superseded'),
    rejected: sum('rejected'), pending: sum('pending'), resent: 0,
  }
}

/** It gets each point as it was admitted. */
function entriesBooks(
  books: readonly InstanceBooks[], name: string, state: State,
): Audit['backends'][number] {
  const { delivered, rejected, resent } = state.standing(name)
  const admitted = books.reduce((total, one) => total + (one.derivedFrom ? 0 : one.admitted), 0)
  const pending = admitted - delivered - rejected
  return { name, delivered, thinned: 0, superseded: 0, rejected, pending, resent }
}

const ranksOf = (books: readonly InstanceBooks[]): Audit['ranks'] =>
  books.map(({ local: _, holes: __, missing, estimated, underway, ...one }) => ({
    ...one, ...(missing > 0 ? { missing } : {}), ...(underway > 0 ? { underway } : {}),
    ...(estimated ? { estimated: true as const } : {}),
  })).sort((a, b) => compareRoles(a.role, b.role) || a.rank - b.rank || a.attempt - b.attempt)

function statusOf(state: State): string | null {
  const { status } = state.session
  return typeof status === 'string' ? status : null
}
