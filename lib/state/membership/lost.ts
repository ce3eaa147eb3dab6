/**
 * Members that nobody will say more of: their node is gone with the head that was on it, a later attempt has
 * replaced them, all agents of the run are gone and `sync` closes it, or they were silent until the session
 * ended. Pure.
 *
 * In: the state, who is silent since when. Out: `ended` notes with the last known counts, `estimated: true`.
 * They are revised by what the agent says should it come back after all (index.ts).
 */
import { slackOf } from '../../base/cadence.ts'
import { greatest } from '../../base/extremes.ts'
import { NODE_LOST_MS } from '../../session/limits.ts'
import type { State } from '../index.ts'
import type { Member } from '../model.ts'
import { worldSizeOf } from './roles.ts'
import type { MemberView, NoteDraft } from '../types.ts'

export interface LostFacts {
  now: number
  /** Since when this aggregator has listened without a pause. */
  since: number
  /** Our host. */
  host: string
  /** `sync` serves the run: what it finds is all there is. */
  closing: boolean
}

export function lostMembers(state: State, facts: LostFacts): NoteDraft<'ended'>[] {
  const { now, since } = facts
  const { host, closing } = facts
  const moved = [...state.heads].some((other) => other !== host)
  const waited = now - since >= NODE_LOST_MS * slackOf(state.worldSize())
  const replaced = replacedMembers(state, facts, waited)
  for (const { instance } of leftBehind(state, facts)) replaced.add(instance)
  const timedOut = waited && (moved || closing)
  if (!timedOut && replaced.size === 0) return []
  return asEnded(state, now, (view) =>
    replaced.has(view.instance) || (timedOut && isLost(state, view, facts)))
}

/**
 * Instances of an earlier attempt whose container, pod or node was replaced by a later attempt. Their
 * journals went with it, so no agent will report their end. PIDs and host names do not show this: a restarted
 * container has the same ones. `waited`: an agent that still has them has had time to reconnect.
 */
function replacedMembers(state: State, { since, host }: LostFacts, waited: boolean): Set<string> {
  const { recent: list } = state.roster
  const isOld = (one: Member): boolean => one.unpack().joinedAt < since
  const isHeard = (member: Member): boolean =>
    !isOld(member) || member.soft !== null || state.reannounced.has(member.instance)
  const unheard = list.filter((member) => member.unpack().ended === null && !isHeard(member))
  if (unheard.length === 0) return new Set()
  const isOwner = (one: Member): boolean => one.unpack().origin.role !== 'agent' && !one.isChild
  const newcomers = list.filter((member) => !isOld(member) && isOwner(member))
  const isRunning = list.some((member) => isOwner(member) && !member.hasEnded && isHeard(member))
  if (newcomers.length === 0 || (isRunning && !waited)) return new Set()

  const ranks = new Set(newcomers.map(({ rank }) => rank))
  const isNeeded = ({ rank }: Member): boolean =>
    rank !== null && rank.rank < worldSizeOf(rank.role) && !ranks.has(rank)
  const nodesOf = (members: Member[]): Set<string> => new Set(members.map((one) => one.unpack().origin.node))
  const [restarted, needed] = [nodesOf(newcomers), nodesOf(unheard.filter(isNeeded))]
  const isReplaced = (node: string): boolean =>
    restarted.has(node) || !needed.has(node) || (node !== host && state.heads.has(node))
  return new Set(unheard.filter((one) => isReplaced(one.unpack().origin.node)).map((one) => one.instance))
}

/**
 * Members of nodes that fell silent before the job was started again under this same aggregator. A node with
 * a rank that nobody has taken over may only be cut off, so it is waited for.
 */
function leftBehind(state: State, { now, since }: LostFacts): Member[] {
  const { roster } = state
  const heardAt = (one: Member): number => Math.max(since, one.soft?.at ?? one.unpack().joinedAt)
  const silentBefore = now - NODE_LOST_MS * slackOf(state.worldSize())
  const silent = roster.recent.filter((one) => !one.hasEnded && heardAt(one) <= silentBefore)
  if (silent.length === 0) return []

  const owners = roster.recent.filter((one) => one.rank?.isPool === false && !one.isChild)
  const newest = new Map(owners.map((one) => [one.rank, one]))
  const restarts = owners.filter((one) => newest.get(one.rank) !== one && roster.isMain(one.unpack().origin))
  const restartedAt = greatest(restarts.map(({ rank }) => newest.get(rank)?.unpack().joinedAt ?? -Infinity))
  const isNeeded = (one: Member): boolean =>
    one.rank !== null && newest.get(one.rank) === one && one.rank.rank < worldSizeOf(one.rank.role)
  const needed = new Set(silent.filter(isNeeded).map((one) => one.unpack().origin.node))
  return silent.filter((one) =>
    (one.soft?.at ?? one.unpack().joinedAt) < restartedAt && !needed.has(one.unpack().origin.node))
}

/**
 * The session ends without them, as they were silent for so long: what was last heard of them is no memory of
 * this process alone, but in the ledger.
 */
export const silentMembers = (state: State, now: number): NoteDraft<'ended'>[] =>
  asEnded(state, now, ({ origin }) => origin.role !== 'agent')

function asEnded(state: State, now: number, isLost: (view: MemberView) => boolean): NoteDraft<'ended'>[] {
  const lost = state.members().filter((view) => view.ended === null && isLost(view))
  if (lost.length === 0) return []
  const books = new Map(state.books(state.roster.recent).map((book) => [book.instance, book]))
  return lost.map(({ instance, acked }) => {
    const { logged = 0, refused = 0 } = books.get(instance) ?? {}
    const departure = { exit: null, signal: null, cause: 'node-lost' } as const
    const body = { instance, seq: acked, logged, lost: 0, refused, departure, at: now, estimated: true }
    return { type: 'note', at: now, kind: 'ended', body }
  })
}

function isLost(state: State, view: MemberView, { now, since, host, closing }: LostFacts): boolean {
  const { origin, heardAt, joinedAt } = view
  if (closing) return now - Math.max(since, joinedAt, heardAt ?? 0) >= NODE_LOST_MS
  // Other nodes may be cut off for hours and come back: theirs are waited for.
  return origin.node !== host && state.heads.has(origin.node) && heardAt === null && joinedAt < since
}
