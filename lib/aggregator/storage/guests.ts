/** Admits the ledger entries of a guest (bucket/inbox.ts) like those of an agent: each exactly once. */
import type { Entry } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import { isOver } from '../../state/model.ts'
import type { Notes } from '../../state/types.ts'
import { decodeBatch } from '../../wire/index.ts'
import type { Committer } from '../commit.ts'
import { admit } from '../core-admit.ts'

/** False if some are not durable: the ledger cannot be written, or earlier ones are missing. */
export function admitGuests(
  state: State,
  committer: Pick<Committer, 'push' | 'flush'>,
  entries: readonly Entry[],
  at: number,
): boolean {
  const cursors = new Map<string, number>()
  const note = (kind: string, body: unknown): void => committer.push({ type: 'note', kind, body, at })
  const place = (instance: string, first: number, last: number, take: () => void): boolean => {
    if (state.roster.get(instance) === undefined) return false
    const verdict = admit(cursors.get(instance) ?? state.acked(instance), first, last)
    if (verdict !== 'take') return verdict === 'duplicate'
    cursors.set(instance, last)
    take()
    return true
  }
  const take = (entry: Entry): boolean => {
    if (entry.type === 'batch') {
      const { instance, firstSeq, lastSeq, data } = entry
      const draft = { type: 'batch', instance, firstSeq, lastSeq, data, at } as const
      return place(instance, firstSeq, lastSeq, () => committer.push(draft, undefined, decodeBatch(data)))
    }
    const body = entry.body as Notes['joined'] & Notes['skip'] & Notes['ended'] & Notes['version']
    if (entry.kind === 'skip') return place(body.instance, body.from, body.to, () => note('skip', body))
    if (!committer.flush()) return false
    if (entry.kind === 'joined') {
      const { origin, first, layouts, offset, blur } = body
      for (const draft of state.join(origin, first, at, { layouts, offset, blur })) committer.push(draft)
      if (state.roster.get(origin.instance) === undefined) cursors.set(origin.instance, first - 1)
    } else if (entry.kind === 'version') {
      // Its key counts the attempts of a rank, of which the guest knows fewer.
      const due = state.artifacts
        .due(true)
        .find((one) => one.name === body.name && one.sign === body.sign && one.at === body.at)
      if (due !== undefined) note('version', { ...body, key: due.key })
    } else if (entry.kind === 'ended' && state.acked(body.instance) < body.seq) return false
    else note(entry.kind, body)
    return committer.flush()
  }
  const isAll = committer.flush() && entries.every((entry) => take(entry))
  // A guest counts as ended until more of it arrives, so that the holder never waits for it.
  const open = committer.flush()
    ? [...cursors.keys()].flatMap((one) => state.roster.get(one) ?? []).filter((one) => !isOver(one))
    : []
  for (const { instance } of open) {
    const departure = { exit: 0, signal: null, cause: 'unknown' }
    note('ended', {
      instance,
      seq: state.acked(instance),
      logged: 0,
      lost: 0,
      refused: 0,
      departure,
      at,
      estimated: true,
    })
  }
  return committer.flush() && isAll
}
