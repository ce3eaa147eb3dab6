/**
 * Versions of artifacts, as ranks say them and agents store them: what is whole, and who is missing. Pure.
 *
 * In: records `artifact`, and the notes of what was committed. Out: versions that are to be committed now.
 * Invariants: ranks mean the same version by its name, its step and how often each has logged those before;
 * a version of every rank is whole when each has given its part; parts of ranks that began anew are never
 * mixed with parts from before, and a whole version is never replaced by one that is not.
 */
import { greatest } from '../../base/extremes.ts'
import { digestReference } from '../../artifact/core-names.ts'
import { ARTIFACTS_SHOWN_MAX, ARTIFACT_SKIPPED_MAX } from '../../artifact/limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import {
  failedCallOf, isUri, partOf, saidOf, useOf, type ArtifactPart, type ArtifactProblem, type ArtifactSaid,
  type CommittedVersion, type CompleteVersion, type ReferenceRead,
} from '../../record/artifact.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { ArtifactsStatus, PendingPart, VersionStatus } from '../../record/run-status.ts'
import { Refusals, versionProblem } from './artifact-problems.ts'
import { attemptOf, isChild, type Members } from '../membership/members.ts'
import type { Member, Rank, Role } from '../model.ts'
import { rankText } from './params.ts'

/** What one rank has said of a version. */
export interface Piece {
  member: Member
  rank: number
  seq: number
  /** ms since the epoch, by the clock of its node. */
  time: number
  said: ArtifactSaid
}

interface Group {
  key: string
  pieces: Map<number, Piece>
  committed: CommittedVersion | null
  /** The attempt of the ranks whose calls made `committed`. */
  attempt?: number
  /** The key of the call that it repeats. */
  before?: string
}

/** A call that has no complete version yet. */
export interface OpenCall {
  /** As in `CommittedVersion.calls`. */
  id: string
  /** The version that has its files, but not those of all ranks. */
  incomplete: string | null
  /** The version of the previous call with this name and step, and the files of this one. */
  repeats: [version: string, part: ArtifactPart] | null
  /** The live ranks that have yet to log their shards, and whether such a call of theirs has failed. */
  awaited: () => { ranks: string; hasFailed: boolean }
}

export interface DueVersion extends Pick<
  CommittedVersion, 'key' | 'sign' | 'lists' | 'name' | 'step' | 'call' | 'repeat' | 'at'
> {
  type: string
  aliases: string[]
  metadata: Record<string, unknown>
  missing: number[]
  parts: { rank: number; part: ArtifactPart }[]
  calls: string[]
}

const idOf = (of: string, seq: number): string => `${of} ${seq}`
const referenceTo = ({ name, version }: CommittedVersion | CompleteVersion): string => `${name}:${version}`

/** Bounds the memory for the calls of a process whose records were lost. */
const CALLS_MISSED_MAX = 100_000

export class Artifacts {
  readonly used = new Set<string>()
  /** What backends are sent, in the order of the ledger. */
  readonly complete: CompleteVersion[] = []
  /** Snapshots whose result is in the ledger. Whoever removes their leftovers empties it. */
  readonly storedSnapshots = new Set<string>()
  /** By URI: the first listing that succeeded. */
  private readonly listings = new Map<string, ReferenceRead>()
  private readonly groups = new Map<string, Group>()
  private readonly parts = new Map<string, ArtifactPart>()
  /** What is not committed as a whole. */
  private readonly active = new Set<Group>()
  /** … by the records that said it. */
  private readonly records = new Map<string, Group>()
  /** By record, as `parts`: why the last attempt to store or commit it failed. */
  private readonly faults = new Map<string, string>()
  private readonly refusals = new Refusals()
  private readonly members: Members
  /** By instance and `serial`: the record of a call until it has a complete version, and then that. */
  private readonly outcomes = new Map<string, (Piece | { version: string } | null)[]>()
  lost: string[] = []

  constructor(members: Members) {
    this.members = members
  }

  take(member: Member, seq: number, time: number, body: Record<string, unknown>): void {
    const part = member.unpack().origin.role === 'agent' ? partOf(body) : null
    if (part !== null) {
      // The aggregator may have stored the snapshot and removed it while the agent was still at work.
      if (part.list === undefined && this.parts.has(idOf(part.of, part.seq))) return
      return this.stored(part)
    }
    const said = member.rank === null ? null : saidOf(body)
    if (said !== null) return this.said({ member, rank: member.rank!.rank, seq, time, said })
    const failed = failedCallOf(body)
    if (failed !== null) return this.refusals.call(member.unpack().origin.rank, failed)
    const use = useOf(body)
    if (use !== null) this.used.add(use.version ?? use.use)
  }

  /** Also by a note, where the head has found it itself. */
  stored(part: ArtifactPart): void {
    const { read: uri, list, files, bytes, error } = part
    if (uri !== undefined) {
      if (!this.listings.get(uri)?.list) this.listings.set(uri, { uri, list, files, bytes, error })
      return
    }
    const id = idOf(part.of, part.seq)
    if (part.fault !== undefined) return void this.faults.set(id, part.fault)
    this.faults.delete(id)
    this.parts.set(id, part)
    if (part.snapshot !== undefined) this.storedSnapshots.add(part.snapshot)
    this.addsNothing(this.records.get(id))
  }

  committed({ calls, ...version }: CommittedVersion): void {
    const group = this.groups.get(version.key)
    if (group === undefined) return
    const [before, made] = [group.committed, new Set(calls)]
    const own = [...group.pieces.values()].filter(({ member, seq }) => made.has(idOf(member.instance, seq)))
    group.committed = version
    if (own[0] !== undefined) group.attempt = attemptOf(own[0].member)
    for (const { member, seq, rank } of group.pieces.values()) {
      if (!version.missing.includes(rank)) this.faults.delete(idOf(member.instance, seq))
    }
    if (version.missing.length > 0) return
    this.answer(own, version)
    // Another call may have arrived since the version was due.
    const isAll = version.lists ? this.isCovered(freshOf(group), version)
      : calls === undefined || !freshOf(group).some((piece) => this.isUnanswered(piece))
    if (isAll) this.close(group, version)
    const { name, digest, aliases = [], step, at: time } = version
    const isSent = calls !== undefined && before?.digest === digest && before?.missing.length === 0
      && aliases.every((one) => before.aliases?.includes(one)) && !this.lost.includes(referenceTo(version))
    if (digest === undefined || isSent) return
    const api = own[0]?.said.api
    this.complete.push({ name, version: version.version, digest, aliases, step, time, ...api && { api } })
  }

  /**
   * `isLast`: nobody will say or store anything more; who is missing now is missing.
   * `holdsBack`: whether later calls of a name wait until the files of this one are stored.
   */
  due(isLast: boolean, holdsBack = (_: Piece): boolean => false): DueVersion[] {
    const held = new Set<string>()
    return [...this.active].flatMap((group) => {
      const due = this.dueOf(group, isLast)
      if (due !== null) return held.has(due.name) ? [] : due
      for (const piece of group.pieces.values()) {
        if (this.partOf(piece) === undefined && holdsBack(piece)) held.add(piece.said.name)
      }
      return []
    })
  }

  get hasCalls(): boolean {
    return this.groups.size > 0
  }

  /** `name:3` for a digest reference to a version of this run. Any other reference is returned as it is. */
  numberOf(reference: string): string {
    const found = this.complete.findLast(({ name, digest }) => digestReference(name, digest) === reference)
    return found === undefined ? reference : referenceTo(found)
  }

  /** A call until it has a complete version, and then that. Null if its record has not arrived. */
  callOf(instance: string, serial: number): Piece | { version: string } | null {
    return this.outcomes.get(instance)?.[serial] ?? null
  }

  /** The calls that have no complete version. */
  openCalls(): Piece[] {
    return [...this.active].flatMap(freshOf).filter((piece) => this.isUnanswered(piece))
  }

  /** Whether an open call can get a complete version without a further call of any rank. */
  mayComplete(piece: Piece): boolean {
    const group = this.records.get(idOf(piece.member.instance, piece.seq))
    const pieces = group !== undefined && this.isUnanswered(piece) ? freshOf(group) : []
    const isLost = (one: Piece): boolean => {
      const part = this.partOf(one)
      return part === undefined ? one.member.hasEnded : part.list === undefined
    }
    if (!pieces.includes(piece) || pieces.some(isLost)) return false
    const isSharded = pieces.some((one) => one.said.sharded === true || this.partOf(one)?.sharded === true)
    return !isSharded || pieces.length >= this.ranksOf(pieces).length
  }

  /** What has become of a `run.artifact()`. Null if its record has not arrived. */
  outcomeOf(instance: string, serial: number): { version: string } | { error: string } | OpenCall | null {
    const piece = this.callOf(instance, serial)
    if (piece === null || 'version' in piece) return piece
    const [id, part] = [idOf(instance, piece.seq), this.partOf(piece)]
    const group = this.records.get(id)
    if (part?.error !== undefined) return { error: part.error }
    if (group?.pieces.get(piece.rank) !== piece || piece.member.state === 'rank-conflict') {
      return { error: 'another process has taken the place of this rank' }
    }
    const [{ committed }, before] = [group, this.groups.get(group.before ?? '')?.committed]
    const isIn = committed !== null && committed.missing.length > 0 && !committed.missing.includes(piece.rank)
    return {
      id, incomplete: isIn && group.attempt === attemptOf(piece.member) ? referenceTo(committed) : null,
      repeats: before && part ? [referenceTo(before), part] : null,
      awaited: () => this.awaitedBy(piece, group),
    }
  }

  /** Whether a process that has not ended has logged `name:3`. */
  isOfLiveProcess(id: string): boolean {
    return [...this.outcomes].some(([instance, all]) => this.members.get(instance)?.hasEnded === false
      && all.some((one) => one !== null && 'version' in one && one.version === id))
  }

  /** The calls of a version, until it is committed as a whole. */
  callsOf(key: string): Piece[] {
    const group = this.groups.get(key)
    return group === undefined ? [] : freshOf(group)
  }

  /** Said, and not stored as far as is known. */
  open(): Piece[] {
    return [...this.active].flatMap(({ pieces }) => [...pieces.values()])
      .filter((piece) => this.partOf(piece) === undefined)
  }

  /** Processes that will never finish a snapshot that they have begun. */
  endedInstances(): string[] {
    return this.members.recent.filter((one) => one.unpack().ended !== null).map(({ instance }) => instance)
  }

  /** Lists of what is stored and in no whole version yet. */
  waiting(): ArtifactPart[] {
    return [...this.active].flatMap(({ pieces }) => [...pieces.values()])
      .flatMap((piece) => this.partOf(piece) ?? []).filter(({ list }) => list !== undefined)
  }

  view(): ArtifactsStatus | null {
    if (this.groups.size + this.used.size + this.lost.length === 0) return null
    const groups = [...this.groups.values()]
    const versions = groups.flatMap(({ committed }) => committed ?? [])
    const pending = [...this.active].flatMap((group) => this.pendingOf(group))
    const uris = [...this.used].filter(isUri).slice(0, ARTIFACTS_SHOWN_MAX)
    return {
      ...uris.length > 0 && { references: uris.map((uri) => this.listings.get(uri) ?? { uri }) },
      count: versions.length,
      ...this.lost.length > 0 ? { lost: this.lost.slice(-ARTIFACTS_SHOWN_MAX) } : {},
      newest: versions.slice(-ARTIFACTS_SHOWN_MAX).map(shownOf),
      ...pending.length === 0 ? {} : { pending: pending.slice(0, ARTIFACTS_SHOWN_MAX) },
      ...this.used.size === 0 ? {} : { used: [...this.used].slice(0, ARTIFACTS_SHOWN_MAX) },
    }
  }

  /** What is logged and not in the registry, the newest last. */
  problems(): ArtifactProblem[] {
    const versions = [...this.active].slice(-ARTIFACTS_SHOWN_MAX).flatMap((group) => {
      const pieces = freshOf(group)
      const pending = new Set(this.pendingOf(group).map(({ rank }) => rank))
      const open = pieces.map((piece) => {
        const { member: { instance }, seq, rank, said } = piece
        const { origin } = piece.member.unpack()
        const { list, error } = this.partOf(piece) ?? {}
        const fault = this.faults.get(idOf(instance, seq))
        return { rank, host: origin.node, said, isStored: list !== undefined, error, fault }
      }).filter(({ rank, fault }) => pending.has(rank) || fault !== undefined)
      return pieces.length === 0 ? [] : versionProblem(pieces[0]!.said, open, group.committed) ?? []
    })
    return [...this.refusals.problems, ...versions]
  }

  private said(piece: Piece): void {
    this.refusals.aliases(piece.rank, piece.said)
    const { name, step, call, repeat, serial } = piece.said
    const when = step ?? `${attemptOf(piece.member)}.${call}`
    // Ranks of different roles, and pool processes, do not save shards of one version.
    const { role, isPool } = piece.member.rank!
    const saver = isPool ? [role.name, piece.member.instance] : role.name === DEFAULT_ROLE ? [] : [role.name]
    const keyOf = (nth = 0): string => JSON.stringify([name, when, ...nth ? [nth] : [], ...saver])
    // The child processes of a rank have its number, and must not replace each other's calls.
    const other = serial === undefined ? undefined : this.groups.get(keyOf(repeat))?.pieces.get(piece.rank)
    if (other && (isChild(other.member) || isChild(piece.member))) saver.push(piece.member.instance)
    const key = keyOf(repeat)
    const group: Group = this.groups.get(key) ?? { key, pieces: new Map<number, Piece>(), committed: null }
    this.groups.set(key, group)
    const isRestart = isCurrent(piece) && !hasCurrent(group)
    group.pieces.set(piece.rank, piece)
    if (repeat && serial !== undefined) group.before = keyOf(repeat - 1)
    this.setOutcome(piece, piece)
    // A save that repeats an interrupted one comes after the earlier calls of its own attempt.
    if (serial !== undefined && isRestart) this.active.delete(group)
    this.active.add(group)
    if (serial !== undefined && group.pieces.size === 1) this.precedeLaterCalls(piece)
    this.records.set(idOf(piece.member.instance, piece.seq), group)
    this.addsNothing(group)
  }

  /** The records of two processes may arrive in either order. */
  private precedeLaterCalls(piece: Piece): void {
    const groups = [...this.active]
    for (const group of groups) {
      const [first] = group.pieces.values()
      if (first?.said.name !== piece.said.name || !wasCalledBefore(piece, first)) continue
      if (group.pieces.get(piece.rank)?.member === piece.member) continue
      this.active.delete(group)
      this.active.add(group)
    }
  }

  /** Ranks that say the same files as the first of them, after it was committed. */
  private addsNothing(group: Group | undefined): void {
    if (group?.committed?.lists === undefined) return
    const pieces = [...group.pieces.values()]
    if (!this.isCovered(pieces, group.committed)) return
    // For a later attempt, the registry decides: the version may have been removed, or lost its aliases.
    const isLater = ({ member, said }: Piece): boolean =>
      said.serial !== undefined && attemptOf(member) !== group.attempt
    if (pieces.some(isLater)) return
    this.close(group, group.committed)
  }

  private setOutcome({ member, said }: Piece, outcome: Piece | { version: string }): void {
    const [{ instance }, { serial }] = [member, said]
    if (serial === undefined) return
    const { outcomes } = this
    const all = outcomes.get(instance) ?? []
    if (!Number.isSafeInteger(serial) || serial < 0 || serial > all.length + CALLS_MISSED_MAX) return
    while (all.length < serial) all.push(null)
    all[serial] = outcome
    if (outcomes.set(instance, all).size <= 2 * this.members.recent.length) return
    const recent = new Set(this.members.recent.map((one) => one.instance))
    for (const one of outcomes.keys()) if (!recent.has(one)) outcomes.delete(one)
  }

  private isUnanswered(piece: Piece): boolean {
    return this.outcomes.get(piece.member.instance)?.[piece.said.serial ?? -1] === piece
  }

  private answer(pieces: readonly Piece[], version: CommittedVersion): void {
    const outcome = { version: referenceTo(version) }
    for (const piece of pieces) if (this.isUnanswered(piece)) this.setOutcome(piece, outcome)
  }

  private awaitedBy(piece: Piece, group: Group): ReturnType<OpenCall['awaited']> {
    const { said: { name, step, sharded }, member: { rank: own } } = piece
    const there = new Set(freshOf(group).map(({ rank }) => rank))
    const ranks = own === null || !(sharded ?? this.partOf(piece)?.sharded) ? []
      : this.ranksOf([piece]).filter((rank) => !there.has(rank) && mayStillSay(own.role, rank))
    const hasFailed = this.refusals.problems.some((one) =>
      one.name === name && one.step === step && one.failedRanks.some((rank) => ranks.includes(rank)))
    return { ranks: ranks.length === 0 ? '' : rankText(ranks), hasFailed }
  }

  /** Whether an unsharded version has the files and aliases of these calls. */
  private isCovered(pieces: readonly Piece[], version: CommittedVersion): boolean {
    return !addsAlias(pieces, version)
      && pieces.every((piece) => version.lists!.includes(this.partOf(piece)?.list?.sha256 ?? ''))
  }

  /** A long run has many versions: of a whole one only what was made of it is kept. */
  private close(group: Group, version: CommittedVersion): void {
    this.answer(freshOf(group), version)
    for (const { member, seq } of group.pieces.values()) {
      this.parts.delete(idOf(member.instance, seq))
      this.records.delete(idOf(member.instance, seq))
    }
    group.pieces.clear()
    this.active.delete(group)
  }

  private partOf({ member, seq }: Piece): ArtifactPart | undefined {
    return this.parts.get(idOf(member.instance, seq))
  }

  private dueOf(group: Group, isLast: boolean): DueVersion | null {
    const pieces = freshOf(group)
    const [first] = pieces
    if (first === undefined) return null
    const parts = pieces.map((piece) => ({ piece, part: this.partOf(piece) }))
    if (!isLast && parts.some(({ part }) => part === undefined)) return null
    const whole = parts.flatMap(({ piece: { rank }, part }) =>
      part?.list === undefined ? [] : [{ rank, part }])
    const isSharded = pieces.some(({ said }) => said.sharded === true)
      || whole.some(({ part }) => part.sharded === true)
    const there = new Set(whole.map(({ rank }) => rank))
    const missing = isSharded ? this.ranksOf(pieces).filter((rank) => !there.has(rank))
      : pieces.map(({ rank }) => rank).filter((rank) => !there.has(rank))
    const sign = signOf(whole, missing)
    const { committed } = group
    const isKnown = committed?.sign === sign && !addsAlias(pieces, committed)
      && (missing.length > 0 || !pieces.some((piece) => this.isUnanswered(piece)))
    if (whole.length === 0 || isKnown) return null
    const lists = isSharded ? undefined : [...new Set(whole.map(({ part }) => part.list!.sha256))]
    if (missing.length > 0 && committed?.missing.length === 0) return null
    const said = new Set(pieces.map(({ rank }) => rank))
    const isAwaited = (rank: number): boolean => !said.has(rank) && mayStillSay(first.member.rank!.role, rank)
    if (!isLast && missing.some(isAwaited)) return null
    const calls = pieces.filter(({ rank, said: { serial } }) => serial !== undefined && there.has(rank))
      .map(({ member, seq }) => idOf(member.instance, seq))
    const { key } = group
    return { ...describe(pieces), key, sign, missing, parts: whole, calls, ...lists && { lists } }
  }

  private ranksOf(pieces: readonly Piece[]): number[] {
    if (pieces[0]!.member.rank!.isPool) return pieces.map(({ rank }) => rank)
    const world = greatest(pieces.map(({ member, rank }) =>
      Math.max(member.unpack().origin.worldSize, rank + 1)))
    return Array.from({ length: world }, (_, rank) => rank)
  }

  private pendingOf(group: Group): PendingPart[] {
    const { committed } = group
    return freshOf(group).flatMap((piece) => {
      const part = this.partOf(piece)
      const isDone = part?.list !== undefined && committed !== null && !committed.missing.includes(piece.rank)
      if (isDone) return []
      const { said: { name, step, call, repeat }, rank } = piece
      const { origin } = piece.member.unpack()
      return [{
        name, step, ...step === null && { call }, ...repeat && { repeat }, rank, host: origin.node,
        ...part?.error === undefined ? {} : { error: part.error },
      }]
    })
  }
}

/** For different processes of one job, as far as their clocks show it. */
export function wasCalledBefore(a: Piece, b: Piece): boolean {
  const [first, second] = [a.member, b.member]
  if (first === second || !isCurrent(a) || !isCurrent(b)) return false
  const [one, other] = [first.unpack().origin, second.unpack().origin]
  if (one.meeting !== other.meeting || (first.job ?? second.job) !== (second.job ?? first.job)) return false
  if (one.bootId === other.bootId && one.node === other.node) return a.time < b.time
  return a.time + first.clock.offset + first.clock.blur < b.time + second.clock.offset - second.clock.blur
}

function mayStillSay(role: Role, rank: number): boolean {
  const known = role.ranks.get(rank)
  return known === undefined || known.lives.some(({ hasEnded }) => !hasEnded)
}

/** Ignores the calls of earlier releases: replaying them could move an alias back to an older version. */
const addsAlias = (pieces: readonly Piece[], { aliases = [] }: CommittedVersion): boolean =>
  pieces.flatMap(({ said }) => said.repeat === undefined ? [] : said.aliases ?? [])
    .some((alias) => !aliases.includes(alias))

function shownOf(committed: CommittedVersion): VersionStatus {
  const { name, version, step, call, repeat, at, missing, files, bytes } = committed
  return {
    name, version, step, ...call !== undefined && { call }, ...repeat && { repeat }, at, files, bytes,
    ...missing.length === 0 ? {} : { missing: rankText(missing) },
  }
}

/** Of ranks that began anew, what they said before counts as long as none has said it again. */
function freshOf({ pieces }: Group): Piece[] {
  const all = [...pieces.values()].filter(({ member }) => member.state !== 'rank-conflict')
    .sort((a, b) => a.rank - b.rank)
  const fresh = all.filter(isCurrent)
  return fresh.length > 0 ? fresh : all
}

const isNewest = (member: Member, { lives }: Rank): boolean =>
  isChild(member) || lives.findLast((life) => !isChild(life)) === member

const isCurrent = ({ member }: Piece): boolean => member.rank !== null && isNewest(member, member.rank)

function hasCurrent({ pieces }: Group): boolean {
  for (const piece of pieces.values()) if (isCurrent(piece)) return true
  return false
}

type Described = Omit<DueVersion, 'key' | 'sign' | 'lists' | 'missing' | 'parts' | 'calls'>

function describe(pieces: readonly Piece[]): Described {
  const { name, type, step, call, repeat } = pieces[0]!.said
  const current = pieces.find(({ said }) => said.current !== undefined)?.said.current ?? null
  return {
    name, type, step: step ?? current, ...step === null && { call }, ...repeat && { repeat },
    aliases: [...new Set(pieces.flatMap(({ said }) => said.aliases ?? []))],
    metadata: {
      ...pieces.find(({ said }) => said.metadata !== undefined)?.said.metadata, ...skippedBy(pieces),
    },
    // So it is after the start of each rank that waits for it, by that rank's own clock.
    at: greatest(pieces.map(({ time }) => time)),
  }
}

/** Directory entries that were left out, as metadata. Ranks that log one directory report the same ones. */
function skippedBy(pieces: readonly Piece[]): Record<string, unknown> {
  const reports = pieces.flatMap(({ said }) => said.skipped ?? [])
  if (reports.length === 0) return {}
  const named = new Map(reports.flatMap(({ entries }) => Object.entries(entries)))
  const count = greatest(reports.map((report) => report.count), named.size)
  const entries = Object.fromEntries([...named].slice(0, ARTIFACT_SKIPPED_MAX))
  return { 'rankzero.skipped': { count, entries } }
}

const signOf = (parts: DueVersion['parts'], missing: readonly number[]): string =>
  sha256(JSON.stringify([parts.map(({ rank, part }) => [rank, part.list!.sha256]), missing])).slice(0, 32)
