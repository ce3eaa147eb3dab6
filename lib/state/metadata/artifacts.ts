/**
 * Versions of artifacts, as ranks say them and agents store them: what is whole, and who is missing. Pure.
 *
 * In: records `artifact`, and the notes of what was committed. Out: versions that are to be committed now.
 * Invariants: ranks mean the same version by its name, its step and how often each has logged those before;
 * a version of every rank is whole when each has given its part; parts of ranks that began anew are never
 * mixed with parts from before, and a whole version is never replaced by one that is not.
 */
import { greatest } from '../../base/extremes.ts'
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
}

export interface DueVersion extends Pick<
  CommittedVersion, 'key' | 'sign' | 'lists' | 'name' | 'step' | 'call' | 'repeat' | 'at'
> {
  type: string
  aliases: string[]
  metadata: Record<string, unknown>
  missing: number[]
  parts: { rank: number; part: ArtifactPart }[]
}

const idOf = (of: string, seq: number): string => `${of} ${seq}`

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

  committed(version: CommittedVersion): void {
    const group = this.groups.get(version.key)
    if (group === undefined) return
    group.committed = version
    for (const { member, seq, rank } of group.pieces.values()) {
      if (!version.missing.includes(rank)) this.faults.delete(idOf(member.instance, seq))
    }
    if (version.missing.length > 0) return
    // Another rank's call may have arrived since the version was due.
    if (version.lists === undefined || this.isCovered(freshOf(group), version)) this.close(group)
    const { name, digest, aliases = [], step, at: time } = version
    if (digest === undefined) return
    this.complete.push({ name, version: version.version, digest, aliases, step, time })
  }

  /** `isLast`: nobody will say or store anything more; who is missing now is missing. */
  due(isLast: boolean): DueVersion[] {
    return [...this.active].flatMap((group) => this.dueOf(group, isLast) ?? [])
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
    if (this.groups.size + this.used.size === 0) return null
    const groups = [...this.groups.values()]
    const versions = groups.flatMap(({ committed }) => committed ?? [])
    const pending = [...this.active].flatMap((group) => this.pendingOf(group))
    const uris = [...this.used].filter(isUri).slice(0, ARTIFACTS_SHOWN_MAX)
    return {
      ...uris.length > 0 && { references: uris.map((uri) => this.listings.get(uri) ?? { uri }) },
      count: versions.length,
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
    const { name, step, call, repeat } = piece.said
    const when = step ?? `${attemptOf(piece.member)}.${call}`
    // Ranks of different roles, and pool processes, do not save shards of one version.
    const { role, isPool } = piece.member.rank!
    const saver = isPool ? [role.name, piece.member.instance] : role.name === DEFAULT_ROLE ? [] : [role.name]
    const key = JSON.stringify([name, when, ...repeat ? [repeat] : [], ...saver])
    const group = this.groups.get(key) ?? { key, pieces: new Map<number, Piece>(), committed: null }
    this.groups.set(key, group)
    group.pieces.set(piece.rank, piece)
    this.active.add(group)
    this.records.set(idOf(piece.member.instance, piece.seq), group)
    this.addsNothing(group)
  }

  /** Ranks that say the same files as the first of them, after it was committed. */
  private addsNothing(group: Group | undefined): void {
    if (group?.committed?.lists === undefined) return
    const { at } = group.committed
    const pieces = [...group.pieces.values()]
    if (!this.isCovered(pieces, group.committed)) return
    // A rank waits for a version that was said after its own start.
    group.committed = { ...group.committed, at: greatest(pieces.map(({ time }) => time), at) }
    this.close(group)
  }

  /** Whether an unsharded version has the files and aliases of these calls. */
  private isCovered(pieces: readonly Piece[], version: CommittedVersion): boolean {
    return !addsAlias(pieces, version)
      && pieces.every((piece) => version.lists!.includes(this.partOf(piece)?.list?.sha256 ?? ''))
  }

  /** A long run has many versions: of a whole one only what was made of it is kept. */
  private close(group: Group): void {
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
    if (whole.length === 0 || (committed?.sign === sign && !addsAlias(pieces, committed))) return null
    const lists = isSharded ? undefined : [...new Set(whole.map(({ part }) => part.list!.sha256))]
    if (missing.length > 0 && committed?.missing.length === 0) return null
    const said = new Set(pieces.map(({ rank }) => rank))
    const isAwaited = (rank: number): boolean => !said.has(rank) && mayStillSay(first.member.rank!.role, rank)
    if (!isLast && missing.some(isAwaited)) return null
    return { ...describe(pieces), key: group.key, sign, missing, parts: whole, ...lists && { lists } }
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
  const fresh = all.filter(({ member }) => isNewest(member, member.rank!))
  return fresh.length > 0 ? fresh : all
}

const isNewest = (member: Member, { lives }: Rank): boolean =>
  isChild(member) || lives.findLast((life) => !isChild(life)) === member

type Described = Omit<DueVersion, 'key' | 'sign' | 'lists' | 'missing' | 'parts'>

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
