/**
 * The `index.json` of a bucket, which is its registry. Pure.
 *
 * It is an OCI image index with one descriptor for each version and each alias. What OCI has no field for is
 * JSON in annotations. A version is known by the digest of its manifest, so stores need no identity.
 * Invariants: a number is never given to another version; descriptors that other tools add are kept.
 */
import { RankzeroError } from '../../base/errors.ts'
import { INDEX_TYPE, type Descriptor } from '../oci/core-manifest.ts'
import { digestIn, digestReference, isAbandoned, LATEST, UNNUMBERED } from '../core-names.ts'
import { nameAnnotations } from '../oci/core-oci-name.ts'
import {
  collectionOf, labelerOf, lookupIn, resolveReference, scopeOf, type Lookup,
} from '../core-projects.ts'
import type { AuditLine } from '../types.ts'

const FORMAT = 1
const [OF_VERSION, OF_INDEX] = ['org.rankzero.version', 'org.rankzero.registry']

/** Times are in ms since the epoch, and digests are in hex. */
export interface Entry {
  name: string
  version: number
  /** '' for assets. Earlier releases did not write it, so `RemoteStore.read` takes it from `config`. */
  project: string
  /** The metrics of its own step. Without them, `config` has those that an earlier release recorded. */
  metrics?: Readonly<Record<string, number>>
  manifest: Descriptor
  /** The blob with type, run, step, metrics and metadata. */
  config: string
  at: number
  files: number
  bytes: number
  /** The manifests of the versions that its run has read, by the references in `config`. */
  inputs: Record<string, string>
  tags: Record<string, string>
  /** Each with the time at which it was moved here. */
  aliases: [alias: string, at: number][]
  /** The runs that have logged it. Earlier releases did not write it. */
  runs?: string[]
  /** Another run has logged the same files, so no rewind abandons it. */
  isShared?: true
}

export interface Removal {
  name: string
  /** Earlier releases did not write it. */
  project?: string
  version: number
  digest: string
  at: number
  who: string
  why: string
  /** The owner of a reservation that was never completed. */
  lostBy?: string
  /** As in its entry. */
  runs?: string[]
}

export interface RemoteIndex {
  entries: Entry[]
  removed: Removal[]
  /** gc deletes blobs only before `until`, by the clock of the server, and each time under a new `id`. */
  sweep: { id: string; until: number }
  foreign: Descriptor[]
  /** Digests of blobs that a download found damaged. The next upload that has one replaces it. */
  damaged?: string[]
  /** Versions that have their number and their manifests, but not all files. No alias leads to them. */
  pending?: Reservation[]
  /** By run: the versions that it has read. gc keeps them until that time, and while the run lives. */
  uses?: Record<string, { digests: string[]; until: number }>
}

export interface Reservation extends Entry {
  /** The shards of some ranks were never logged. */
  isIncomplete?: true
  /** The run or guest, and the number of the job that uploads it. Earlier releases wrote neither. */
  owner?: string
  job?: number
  /**
   * No machine is known to upload it. `abandoned`: a job has resolved aliases without it, so only `sync` may
   * publish it.
   */
  lost?: 'gone' | 'abandoned' | undefined
}

export function entryOf(reservation: Reservation): Entry {
  const entry = { ...reservation }
  for (const field of ['isIncomplete', 'owner', 'job', 'lost'] as const) delete entry[field]
  return entry
}

export const emptyIndex = (): RemoteIndex =>
  ({ entries: [], removed: [], sweep: { id: '', until: 0 }, foreign: [] })

export const hexOf = ({ digest }: Descriptor): string => digest.replace('sha256:', '')
export const idOf = ({ name, version }: Pick<Entry, 'name' | 'version'>): string => `${name}:${version}`

/** `name:3` by the digest of its manifest. */
export const idsOf = ({ entries, pending = [] }: RemoteIndex): Map<string, string> =>
  new Map([...pending, ...entries].map((entry) => [hexOf(entry.manifest), idOf(entry)]))

/** The number that a run has recorded for an input may belong to another version in the bucket. */
export function inputOf(input: string, inputs: Entry['inputs'], ids: ReadonlyMap<string, string>): string {
  const digest = Object.hasOwn(inputs, input) ? inputs[input] : digestIn(input)
  return digest === undefined ? input : ids.get(digest) ?? digestReference(input.split(/[:@]/)[0]!, digest)
}

export const auditLineOf = ({ name, version, at, who, digest, why }: Removal): AuditLine =>
  ({ name, version, at, who, what: 'remove', detail: `sha256:${digest}, by "${why}"` })

export function indexText({ entries, removed, sweep, foreign, damaged, pending, uses }: RemoteIndex): string {
  const aliasesOf = ({ name, project, aliases }: Omit<Entry, 'manifest'>) =>
    aliases.map(([alias]) => ({ name: `${name}:${alias}`, project }))
  const labelOf = labelerOf(entries.flatMap(aliasesOf))
  const own = entries.flatMap(({ manifest, ...entry }) => [
    { ...manifest, annotations: { ...nameAnnotations(idOf(entry)), [OF_VERSION]: JSON.stringify(entry) } },
    ...aliasesOf(entry).map((alias) =>
      ({ ...manifest, annotations: { ...nameAnnotations(labelOf(alias)), [OF_VERSION]: '' } })),
  ])
  return JSON.stringify({
    schemaVersion: 2, mediaType: INDEX_TYPE, manifests: [...own, ...foreign],
    annotations: { [OF_INDEX]: JSON.stringify({ format: FORMAT, removed, sweep, damaged, pending, uses }) },
  })
}

/** @throws RankzeroError DAMAGED if the text is not an index of this format. `uri` is for that message. */
export function parseIndex(text: string, uri: string): RemoteIndex {
  try {
    const read = JSON.parse(text) as { manifests: Descriptor[]; annotations: Record<string, string> }
    const own = JSON.parse(read.annotations[OF_INDEX]!) as RemoteIndex & { format: number }
    const entries = read.manifests.flatMap(({ annotations, ...manifest }) =>
      annotations?.[OF_VERSION] ? [{ ...JSON.parse(annotations[OF_VERSION]) as Entry, manifest }] : [])
    const foreign = read.manifests.filter(({ annotations }) => annotations?.[OF_VERSION] === undefined)
    const { format, removed, sweep, damaged, pending, uses } = own
    const optional = { ...damaged && { damaged }, ...pending && { pending }, ...uses && { uses } }
    if (format === FORMAT) return { entries, foreign, removed, sweep, ...optional }
  } catch {
    // Every other content has the same remedies.
  }
  throw new RankzeroError('DAMAGED', `${uri} is damaged, or was written by another tool or a newer rankzero`,
    'choose another prefix, restore the file from a backup, or update rankzero')
}

/** Numbers from several stores are in the order of arrival, so the time decides what is the newest. */
export const byAge = (a: Pick<Entry, 'at' | 'version'>, b: typeof a): number =>
  a.at - b.at || a.version - b.version

export const lookupOf = ({ entries }: RemoteIndex): Lookup<Entry> => lookupIn(entries.toSorted(byAge),
  (entry, which) => which === LATEST ? !isAbandoned(entry) : entry.aliases.some(([alias]) => alias === which))

/** The `own` lookup of `resolveReference`. */
export function lookupOfRun(index: RemoteIndex, run: string): Lookup<Entry> {
  const isOwn = ({ runs }: Entry | Removal): boolean => runs?.includes(run) === true
  const entries = index.entries.filter(isOwn)
  return {
    ...lookupOf({ ...index, entries }),
    projectsOf: (name) =>
      [...entries, ...index.removed.filter(isOwn)].flatMap((one) =>
        one.name === name ? (one.project ?? []) : [],
      ),
  }
}

/**
 * Takes `net`, `net:3`, `net:production` or `vision/net`. `project`: the caller's.
 * @throws RankzeroError NO_SUCH_ARTIFACT or USAGE.
 */
export function findEntry(index: RemoteIndex, reference: string, uri: string, project?: string): Entry {
  const lookup = lookupOf(index)
  const digest = digestIn(reference)
  const found = digest === undefined ? resolveReference(reference, lookup, project)
    : index.entries.find(({ manifest }) => hexOf(manifest) === digest) ?? null
  if (found !== null) return found
  const { name, projects } = scopeOf(reference.replace(/@sha256:.*/, ''), lookup, project)
  throw new RankzeroError('NO_SUCH_ARTIFACT', `no artifact ${JSON.stringify(reference)} in ${uri}`,
    `see rankzero artifacts list ${projects.length > 0 ? `${name} ` : ''}--remote ${uri}`)
}

const siblingsOf = (entries: readonly Entry[], target: Entry): Entry[] =>
  entries.filter((entry) => collectionOf(entry) === collectionOf(target))

/** Gives the alias to the entry, unless it was moved after `at`: an old store must not move it back. */
export function moveAlias({ entries }: RemoteIndex, target: Entry, alias: string, at: number): void {
  const siblings = siblingsOf(entries, target)
  if (movedAt(siblings, target, alias) > at) return
  for (const entry of siblings) entry.aliases = entry.aliases.filter(([other]) => other !== alias)
  target.aliases.push([alias, at])
  target.aliases.sort(([a], [b]) => (a < b ? -1 : 1))
}

/** When the alias was last moved within the name and project of `target`, or 0. */
export const movedAt = (entries: readonly Entry[], target: Entry, alias: string): number =>
  siblingsOf(entries, target).flatMap(({ aliases }) => aliases).find(([other]) => other === alias)?.[1] ?? 0

function addRuns(entry: Entry, { runs = [] }: Entry): void {
  if (runs.length > 0) entry.runs = [...new Set([...(entry.runs ?? []), ...runs])]
}

/**
 * Adds versions of a local store, and returns them as the bucket has them. A version keeps its local number
 * if that is free, and otherwise gets the one after the highest.
 */
export function addEntries(index: RemoteIndex, offered: readonly Entry[]): Entry[] {
  const present = new Map(index.entries.map((entry) => [hexOf(entry.manifest), entry]))
  const { pending = [] } = index
  const given = new Map(index.removed.map(({ digest, version }) => [digest, version]))
  for (const { manifest, version } of pending) given.set(hexOf(manifest), version)
  const added = new Set(offered.map(({ manifest }) => manifest.digest))
  index.pending &&= pending.filter(({ manifest }) => !added.has(manifest.digest))
  const [taken, highest] = [new Set<string>(), new Map<string, number>()]
  const take = (one: Entry | Removal): void => {
    taken.add(idOf(one))
    highest.set(one.name, Math.max(one.version, highest.get(one.name) ?? 0))
  }
  for (const one of [...index.entries, ...index.removed, ...pending]) take(one)
  return offered.map((offer) => {
    const digest = hexOf(offer.manifest)
    let entry = present.get(digest)
    if (entry === undefined) {
      const isFree = offer.version < UNNUMBERED && !taken.has(idOf(offer))
      const free = isFree ? offer.version : (highest.get(offer.name) ?? 0) + 1
      entry = { ...entryOf(offer), version: given.get(digest) ?? free, aliases: [] }
      index.entries.push(entry)
      present.set(digest, entry)
      take(entry)
    }
    entry.tags = offer.tags
    addRuns(entry, offer)
    if (offer.metrics !== undefined) entry.metrics = offer.metrics
    for (const [alias, at] of offer.aliases) moveAlias(index, entry, alias, at)
    return entry
  })
}

/** The number of a version whose files may follow later. The same call again changes nothing. */
export function reserveNumber(index: RemoteIndex, offer: Reservation): number {
  const [digest, pending] = [hexOf(offer.manifest), index.pending ?? []]
  const isIt = ({ manifest }: Entry): boolean => hexOf(manifest) === digest
  const [entry, reserved] = [index.entries.find(isIt), pending.find(isIt)]
  // The same files were logged again, perhaps with other aliases or by a later job.
  if (entry) for (const [alias, at] of offer.aliases) moveAlias(index, entry, alias, at)
  if (reserved) reserved.aliases = [...new Map([...reserved.aliases, ...offer.aliases])]
  if (offer.isShared) for (const one of [entry, reserved]) if (one) one.isShared = true
  for (const one of [entry, reserved]) if (one) addRuns(one, offer)
  const isOwn = reserved?.owner === offer.owner
  if (reserved && (isOwn ? (offer.job ?? 0) >= (reserved.job ?? 0) : reserved.lost)) {
    Object.assign(reserved, { owner: offer.owner, job: offer.job, lost: undefined })
  }
  const known = entry ?? reserved ?? index.removed.find((one) => one.digest === digest)
  if (known !== undefined) return known.version
  // More shards of it have arrived.
  const before = pending.find((one) => one.isIncomplete === true && idOf(one) === idOf(offer))
  const version = before?.version ?? 1 + [...index.entries, ...index.removed, ...pending]
    .reduce((highest, one) => one.name === offer.name ? Math.max(highest, one.version) : highest, 0)
  index.pending = [...pending.filter((one) => one !== before), { ...offer, version }]
  return version
}

/** Reserves a version that gc has removed, under its old number. */
export function restoreRemoved(index: RemoteIndex, offer: Reservation): void {
  const digest = hexOf(offer.manifest)
  const removal = index.removed.find((one) => one.digest === digest)
  if (removal === undefined || idsOf(index).has(digest)) return
  index.removed = index.removed.filter((one) => one.digest !== digest)
  index.pending = [...index.pending ?? [], { ...offer, version: removal.version }]
}

/** Leaves out what gc has removed from the bucket, unless an alias has been moved to it since. */
export function withoutRemoved({ entries, removed }: RemoteIndex, offered: readonly Entry[]): Entry[] {
  const gone = new Set(removed.map(({ digest }) => digest))
  for (const { manifest } of entries) gone.delete(hexOf(manifest))
  return offered.filter((offer) => !gone.has(hexOf(offer.manifest))
    || offer.aliases.some(([alias, at]) => at > movedAt(entries, offer, alias)))
}
