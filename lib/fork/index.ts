/**
 * Copies a parent run's history into a fork. It runs in the fork's aggregator and only reads the parent.
 *
 * The first `fork` note fixes the parent's last entry, and the second says that the copy is over. An
 * aggregator that finds only the first continues the copy, so no value is stored twice or left out.
 */
import { copyFileSync, existsSync, linkSync, mkdirSync, renameSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { storeOf } from '../artifact/index.ts'
import { isBucketRun } from '../base/bucket-dir.ts'
import { monotonicMs } from '../base/clock.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { entriesWith } from '../derived/positions.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import { openSource, sourceOfRun } from '../ledger/source.ts'
import type { EntryDraft, Ledger } from '../ledger/index.ts'
import { upTo } from '../ledger/prefix.ts'
import { openToRead } from '../query/index.ts'
import { assetsIn } from '../query/streams/asset-reader.ts'
import { contentOfAsset, type Asset, type ForkRequest } from '../record/index.ts'
import type { State } from '../state/index.ts'
import { OPEN_ROWS_BYTES_MAX } from '../state/limits.ts'
import { isInherited } from '../state/membership/members.ts'
import { sealsAll } from '../state/rows/seal.ts'
import type { ForkBody, Notes } from '../state/types.ts'
import { inheritedChunks } from './history.ts'
import { FORK_SLICE_MS } from './limits.ts'

export interface ForkTarget {
  run: string
  /** Run directory. */
  dir: string
  state: State
  clock: () => number
  /** Resolves when the entries are durable and applied to `state`. */
  commit: (drafts: readonly EntryDraft[]) => Promise<void>
}

/** Starts or continues the copy. A failure is recorded in the last `fork` note, not thrown. */
export async function copyHistory(target: ForkTarget, { from, step, at }: ForkRequest): Promise<void> {
  const { state, clock, commit } = target
  const note = (body: ForkBody): Promise<void> => commit([{ type: 'note', kind: 'fork', at: clock(), body }])
  let fork: ForkBody = state.fork ?? {
    run: basename(from),
    dir: from,
    step,
    ledger: '',
    pos: 0,
    state: 'copying',
    ordered: true,
    ...(at !== undefined && { at }),
  }
  let parent: Ledger | undefined
  if (dirname(from) !== dirname(target.dir)) openSource(dirname(from), 0)
  try {
    const opened = (parent = await patiently(() => openToRead(from)))
    if (state.fork === null) {
      const run = parent.meta()['run'] ?? fork.run
      await note((fork = { ...fork, run, ledger: parent.id, pos: await patiently(() => lastPos(opened)) }))
    }
    if (parent.id !== fork.ledger) throw new Error(`the ledger in ${from} was replaced`)
    if (fork.ordered === undefined && state.roster.list.some(isInherited)) {
      throw new Error('an earlier version of rankzero began the copy in another order; fork the run again')
    }
    if (fork.ordered === undefined) await note((fork = { ...fork, ordered: true }))
    const history = upTo(parent, fork.pos)
    if (isBucketRun(from)) await prefetch(history, from, dirname(from) !== dirname(target.dir))
    const warnings = await patiently(() => copy(target, history, fork))
    fork = { ...fork, state: 'complete', ...(warnings.length > 0 && { warnings }) }
  } catch (error) {
    fork = { ...fork, state: 'failed', error: messageOf(error) }
  } finally {
    parent?.close()
  }
  await commit([...sealsAll(state.inside().metrics, clock()), ...endsOf(state, clock())])
  await note(fork)
}

/** An outage of the parent's bucket delays the copy, and does not fail it. */
const patiently = <T>(work: () => T | Promise<T>): Promise<T> => whenFetched(work, () => true)

/** The copy would start over after each download. */
async function prefetch(parent: Ledger, dir: string, needsMedia: boolean): Promise<void> {
  const pause = pacer()
  let next = 1
  await patiently(async () => {
    for (const { pos } of parent.entries(next)) {
      next = pos + 1
      await pause()
    }
  })
  if (needsMedia) await patiently(() => sourceOfRun(dir).media(assetsIn(parent)))
}

/** Returns the warnings for the job. */
async function copy(target: ForkTarget, parent: Ledger, fork: ForkBody): Promise<string[]> {
  const { run, state, clock, commit } = target
  const onAsset = (asset: Asset): void =>
    shareContent(asset, storeOf(dirname(fork.dir)), storeOf(dirname(target.dir)))
  const warnings: string[] = []
  const pause = pacer()
  for (const chunk of inheritedChunks(parent, {
    run,
    fork,
    clock,
    onAsset,
    warn: (line) => warnings.push(line),
  })) {
    const missing = chunk?.drafts.filter((draft) => !isStored(state, draft)) ?? []
    if (missing.length > 0) {
      await commit(missing)
      // If the ranks of the parent were delivered one after the other, memory comes before complete rows.
      const below = state.openRowsBytes() > OPEN_ROWS_BYTES_MAX ? undefined : chunk!.completeBelow
      await commit(sealsAll(state.inside().metrics, clock(), below))
    }
    await pause()
  }
  return warnings
}

function isStored(state: State, draft: EntryDraft): boolean {
  if (draft.type === 'batch') return draft.lastSeq <= state.acked(draft.instance)
  return state.roster.get((draft.body as Notes['joined']).origin.instance) !== undefined
}

function endsOf(state: State, at: number): EntryDraft[] {
  const open = state.roster.recent.filter((one) => one.isInherited && !one.hasEnded)
  return open.map((member) => {
    const [{ instance }, { acked: seq, admitted: logged }] = [member, member.unpack()]
    const departure = { exit: 0, signal: null, cause: 'end-record' } as const
    const body: Notes['ended'] = { instance, seq, logged, lost: 0, refused: 0, departure, at }
    return { type: 'note', kind: 'ended', at, body }
  })
}

async function lastPos(ledger: Ledger): Promise<number> {
  const pause = pacer()
  let pos = 0
  for (const entry of entriesWith(ledger, [])) {
    pos = entry.pos
    await pause()
  }
  return pos
}

function pacer(): () => Promise<void> {
  let sliceEnd = monotonicMs() + FORK_SLICE_MS
  return async () => {
    if (monotonicMs() < sliceEnd) return
    await new Promise(setImmediate)
    sliceEnd = monotonicMs() + FORK_SLICE_MS
  }
}

/** Runs in one directory share their content store; a fork elsewhere needs the file in its own. */
function shareContent(asset: Asset, fromStore: string, toStore: string): void {
  const content = contentOfAsset(asset)
  if (content === null) return
  const [from, to] = [join(fromStore, content.sha256), join(toStore, content.sha256)]
  // The parent lacks it too if it was logged on a node without shared storage.
  if (existsSync(to) || !existsSync(from)) return
  mkdirSync(dirname(to), { recursive: true })
  try {
    linkSync(from, to)
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return
    const partial = `${to}.${process.pid}.tmp`
    copyFileSync(from, partial)
    renameSync(partial, to)
  }
}
