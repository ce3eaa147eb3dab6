/** Derives from the ledger which files have not arrived. A restarted agent has no other record of them. */
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { isThere, type Content } from '../../artifact/index.ts'
import type { StreamAsset } from '../../backend/port.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { followEntries, payloadTopic } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import { outlined } from '../../query/reading.ts'
import { readAssets } from '../../query/streams/asset-reader.ts'
import { partOf, saidOf, versionKeyOf } from '../../record/artifact.ts'
import { contentOfAsset, Kind } from '../../record/index.ts'
import { asideOf, sideStreamOf } from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'
import type { Member } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import type { PendingFile, Welcome } from '../../wire/bodies.ts'
import { SCAN_ENTRIES_AT_ONCE, UNSTORED_CHARS_MAX } from '../limits.ts'

export interface LoggedRun {
  dir: string
  state: State
  ledger: Ledger
}

/** Reads up to the end of the ledger, without holding up the intake. */
async function scan<T>(items: Iterable<T | 'busy' | 'idle'>, take: (item: T) => void): Promise<void> {
  let count = 0
  for (const item of items) {
    if (item === 'idle') return
    if (item !== 'busy') take(item)
    if (++count % SCAN_ENTRIES_AT_ONCE === 0) await setImmediate()
  }
}

/** How many of the first items are certainly in the bucket. The ledger does not name the skipped ones. */
function uploadedCount(state: State, what: 'assets' | 'versions'): number {
  const standing = state.standings.get(sideStreamOf('bucket', what))
  return standing === undefined || asideOf(standing) > 0 ? 0 : standing.settled
}

/** The assets that neither this node nor the bucket is known to have. */
export async function absentAssets({ dir, state, ledger }: LoggedRun): Promise<StreamAsset[]> {
  const absent: StreamAsset[] = []
  const uploaded = isBucketDir(dirname(dir)) ? uploadedCount(state, 'assets') : 0
  if (uploaded === state.runMetadata.assetCount) return absent
  await scan<StreamAsset>(readAssets(ledger, uploaded + 1), (asset) => {
    const content = contentOfAsset(asset)
    if (content !== null && !isThere(dirname(dir), content)) absent.push(asset)
  })
  return absent
}

/** The stored parts of these processes whose version is not known to be committed and uploaded. */
async function absentParts(
  { dir, state, ledger }: LoggedRun,
  instances: Set<string>,
): Promise<PendingFile[]> {
  const waiting = new Set(state.artifacts.waiting().map(({ list }) => list?.sha256))
  const { complete } = state.artifacts
  const unsent = isBucketDir(dirname(dir)) ? complete.slice(uploadedCount(state, 'versions')) : []
  if (waiting.size + unsent.length === 0) return []
  const versions = new Set(unsent.map(({ name, step }) => `${name} ${step}`))
  const names = new Set(unsent.map(({ name }) => name))
  const calls = new Map<string, { name: string; call: string; at: number; isUnsent: boolean }>()
  const lists = new Map<string, Content>()
  const files: PendingFile[] = []
  await scan(followEntries(ledger, [payloadTopic(Kind.artifact)]), (entry) => {
    if (entry.type !== 'batch' || !instances.has(entry.instance)) return
    for (const { kind, seq, time: at, body } of outlined(entry.data)?.payloads ?? []) {
      const json = kind === Kind.artifact ? jsonOf(body) : {}
      const [logged, part] = [saidOf(json), partOf(json)]
      if (logged !== null) {
        const { name, step } = logged
        const isUnsent = step === null ? names.has(name) : versions.has(`${name} ${step}`)
        calls.set(`${entry.instance} ${seq}`, { name, call: versionKeyOf(logged), at, isUnsent })
      }
      if (part?.list !== undefined) lists.set(`${part.of} ${part.seq}`, part.list)
    }
  })
  for (const [id, { isUnsent, ...call }] of calls) {
    const list = lists.get(id)
    if (list && (isUnsent || waiting.has(list.sha256))) files.push({ ...list, ...call, isList: true })
  }
  return files
}

/** The processes of this one's job and machine that have records in the ledger. */
export function sendersOnNode(state: State, member: Member | undefined): Member[] {
  const { node, bootId, meeting } = member?.unpack().origin ?? {}
  return state.roster.recent.filter((one) => {
    const { origin, acked } = one.unpack()
    return acked > 0 && origin.node === node && origin.bootId === bootId && origin.meeting === meeting
  })
}

/** The files that the node of these processes may not have sent. */
export async function missingFrom(run: LoggedRun, members: readonly Member[]): Promise<PendingFile[]> {
  const node = members[0]?.unpack().origin.node
  const parts = await absentParts(run, new Set(members.map(({ instance }) => instance)))
  const assets = (await absentAssets(run)).flatMap((asset) => {
    const content = asset.host === node ? contentOfAsset(asset) : null
    return content === null ? [] : { ...content, name: asset.name, isList: false }
  })
  return [...parts.reverse(), ...assets]
}

/** The artifact calls of these processes that have no stored part. If there are too many, the newest. */
export function unstoredCalls(state: State, instances: readonly string[]): NonNullable<Welcome['unstored']> {
  let charsLeft = UNSTORED_CHARS_MAX
  return state.artifacts
    .open()
    .filter(({ member }) => instances.includes(member.instance))
    .map(({ member: { instance }, seq, time, said }) => ({ instance, seq, time, call: JSON.stringify(said) }))
    .reverse()
    .filter(({ call }) => call.length <= charsLeft && (charsLeft -= call.length) >= 0)
    .reverse()
}
