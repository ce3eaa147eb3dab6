/**
 * The words of records `artifact`: what a rank says of a version, what the agent of its node has stored of
 * it, and what a run has read. Pure.
 */
/** What is known of some bytes. */
interface Content { size: number; sha256: string }

/** A file as `run.artifact()` found it. */
export interface InventoryFile {
  /** Its path in the version. */
  name: string
  size: number
  /** Its file system: `store` if the store is on it, otherwise boot ID and device. */
  scope: string
  /** Inode, size, mtime and ctime. */
  stamp: string
  /** `copied`: the snapshot has it. `busy`: it changed during the call. Absent: it is read in place. */
  state?: 'copied' | 'busy'
  /** Set if the copy is a link to content that the store already has. */
  sha256?: string
}

/** The files of one rank at the moment of its call. */
export interface Inventory {
  /** Equal for ranks that log the same directory. */
  source?: string
  /** The logged path is the file itself, not a directory. */
  isFile: boolean
  sharded: boolean
  files: InventoryFile[]
  /** External data that belongs to the same version, as in an artifact of wandb or Comet. */
  references?: InventoryReference[]
}

export interface InventoryReference {
  uri: string
  /** Path of the file, or of the directory of its files. Null: the file's own name, or the top level. */
  name: string | null
  /** If known, the URI is a single object and is not listed. */
  size: number | null
}

/** A file of a sharded artifact that changed before it was safe, and may be another rank's. */
export interface UnsettledFile {
  path: string
  duringCall: boolean
  /** The error to report if no other rank provides it. */
  error: string
}

/** `run.artifact()`: nothing is hashed yet. One of `path`, `content` and `uri` says what it is. */
export interface ArtifactSaid {
  name: string
  type: string
  /** Null: of no step; then `call` tells which ranks mean the same version. */
  step: number | null
  /** How often this process had said that name before, without a step. */
  call: number
  /** How often this process had logged that name at that step before. Earlier releases wrote none. */
  repeat?: number
  /** Counts the calls of this process, and identifies the answer to one. Earlier releases wrote none. */
  serial?: number
  /** Without a step: that of the last `log()`, unless the script may log a step's metrics after saving. */
  current?: number
  /** The mark (call-mark.ts) of `current`, if that is a counted step. */
  currentCall?: number
  aliases?: string[]
  metadata?: Record<string, unknown>
  /** The tracker through whose API the script has logged it. */
  api?: string
  /** Whether every rank gives a part; absent: what the files look like decides. */
  sharded?: boolean
  /** Absolute, on the node of the rank. */
  path?: string
  /** With `path`: the ID of its snapshot (artifact/snapshot.ts). Earlier versions wrote none. */
  snapshot?: string
  /** In place of `snapshot` if the disk was full. */
  inventory?: Inventory
  /** Directory entries that were left out: how many, and the reasons of the first ones by name. */
  skipped?: { count: number; entries: Record<string, string> }
  /** Bytes, which are in the store already. */
  content?: Content
  /** Elsewhere; size and digest as far as they are known. */
  uri?: string
  size?: number | null
  sha256?: string | null
  /** In no record: the URI of a `run.use()`, which is listed like that of a version, and makes none. */
  isRead?: true
}

/** By the agent of the node, or by who does its work later: how far it came with the record `seq` of `of`. */
export interface ArtifactPart {
  /** An instance. */
  of: string
  seq: number
  /** Of the list of its files, which is in the store of `host`. */
  list?: Content
  host: string
  files?: number
  bytes?: number
  sharded?: boolean
  /** The snapshot that it was made from. */
  snapshot?: string
  /** Of a sharded artifact: as in its inventory. */
  source?: string
  unsettled?: UnsettledFile[]
  /** Why there is none. */
  error?: string
  /** Only in a note, and without a result: why an attempt failed that `sync` can repeat. */
  fault?: string
  /** Why a reference is known by its URI alone. */
  unlisted?: string
  /** The record is a `run.use()` of this URI. */
  read?: string
}

/** What was behind a URI when a run read it. The digest of `list` stands for all its files. */
export interface ReferenceRead extends Pick<ArtifactPart, 'list' | 'files' | 'bytes' | 'error'> {
  uri: string
}

/** `run.use()`: a version, as it was found then, or a URI. */
export interface ArtifactUse {
  use: string
  /** `name:3`; absent: a URI, or a version that was not found. */
  version?: string
  digest?: string
}

/** Files of one part, as its list has them. */
export interface PartFile {
  path: string
  size: number | null
  sha256: string | null
  uri?: string
  etag?: string
}

/** A note: what the registry has made of a version. */
export interface CommittedVersion {
  key: string
  /** Of the parts that it was made of: others make it anew. */
  sign: string
  name: string
  version: number
  step: number | null
  /** Without a step of its own: how often its name had been said before. */
  call?: number
  /** As in its calls; absent: 0. */
  repeat?: number
  /** When it was last said, ms. */
  at: number
  missing: number[]
  files: number
  bytes: number
  /** Digests of its lists, where ranks may have said the same: who comes later with one adds nothing. */
  lists?: string[]
  /** Of its manifest. Ledgers from before backends took versions have none, and those are not sent. */
  digest?: string
  /** The records with a `serial` that it was made of, as `instance seq`. */
  calls?: string[]
  /** The aliases that the run has given it. */
  aliases?: string[]
  /** Another run has created it with the same files, so no rewind of this one abandons it. */
  isReused?: true
}

/** A version that has the parts of all its ranks, as backends are told of it. */
export interface CompleteVersion extends Required<
  Pick<CommittedVersion, 'name' | 'version' | 'digest' | 'aliases' | 'step'>
> {
  /** When the run logged it, ms since the epoch. */
  time: number
  /** As in its calls. */
  api?: string
}

/** A `run.artifact()` that failed in the call, as with a missing path or a read-only store. */
export interface FailedCall {
  name: string
  step: number | null
  error: string
}

/** A version or alias that was logged, and that the registry does not have. */
export interface ArtifactProblem {
  name: string
  step: number | null
  /** Ranks whose call has failed for good. Empty: the version may still come. */
  failedRanks: number[]
  /** A sentence for the user. */
  message: string
}

export type ArtifactBody = ArtifactSaid | { part: ArtifactPart } | ArtifactUse | { failed: FailedCall }

export const isContent = (value: unknown): value is Content => {
  const { size, sha256 } = (value ?? {}) as Partial<Content>
  return Number.isSafeInteger(size) && typeof sha256 === 'string' && /^[0-9a-f]{64}$/.test(sha256)
}

/** Null, here and below: a body that none of ours writes. */
export function saidOf(body: Record<string, unknown>): ArtifactSaid | null {
  const { name, type, step, call, path, content, uri } = body
  const isNamed = typeof name === 'string' && name !== '' && typeof type === 'string'
  const isPlaced = (step === null || Number.isSafeInteger(step)) && Number.isSafeInteger(call)
  const isThere = typeof path === 'string' || isContent(content) || typeof uri === 'string'
  // The ID becomes part of a path that is deleted.
  const isSafe = body['snapshot'] === undefined || /^[0-9a-f]+-[0-9a-f]{12}$/.test(String(body['snapshot']))
  return isNamed && isPlaced && isThere && isSafe ? body as unknown as ArtifactSaid : null
}

export function partOf(body: Record<string, unknown>): ArtifactPart | null {
  const part = (body['part'] ?? {}) as Partial<ArtifactPart>
  if (typeof part.of !== 'string' || !Number.isSafeInteger(part.seq)) return null
  return isContent(part.list) || typeof part.error === 'string' ? part as ArtifactPart : null
}

export function failedCallOf(body: Record<string, unknown>): FailedCall | null {
  const { name, step, error } = (body['failed'] ?? {}) as Partial<FailedCall>
  if (typeof name !== 'string' || typeof error !== 'string') return null
  return { name, step: Number.isSafeInteger(step) ? step! : null, error }
}

export const useOf = (body: Record<string, unknown>): ArtifactUse | null =>
  typeof body['use'] === 'string' ? body as unknown as ArtifactUse : null

/** What the agent of the node has to store or list for a record. */
export function orderOf(body: Record<string, unknown>): ArtifactSaid | null {
  const uri = useOf(body)?.use ?? ''
  return isUri(uri) ? { name: uri, type: 'dataset', step: null, call: 0, uri, isRead: true } : saidOf(body)
}

/** Equal for the calls of all ranks that save one version of an artifact. */
export const versionKeyOf = ({ step, call, repeat = 0 }: ArtifactSaid): string =>
  `${step ?? `call ${call}`} ${repeat}`

/** It has a scheme, which no name of a version has before a slash. */
export const isUri = (reference: string): boolean => /^[a-z][a-z0-9+.-]*:\//i.test(reference)

/** Files of sharded checkpoints, by who wrote them: torch's distributed ones, and DeepSpeed's. */
const OF_RANK = [/^__(\d+)_\d+\.distcp$/, /(?:^|_)zero_pp_rank_(\d+)_mp_rank_\d+/]

/** The rank whose file it is; null: everybody's. */
export function ownerOf(path: string): number | null {
  const name = path.slice(path.lastIndexOf('/') + 1)
  for (const pattern of OF_RANK) {
    const found = pattern.exec(name)
    if (found !== null) return Number(found[1])
  }
  return null
}
