/**
 * Run keys across machines. `.keys/HASH` names the runs that have a key, and the one that claimed it last.
 * That run holds the key while its head is live, so the key needs no heartbeat of its own.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { BUCKET_SILENT_MS } from '../base/limits.ts'
import { hostName } from '../base/platform.ts'
import { parseJson } from '../base/subprocess.ts'
import type { Head } from '../ledger/bucket-head.ts'
import type { Holder } from '../lock/index.ts'
import { unusedPath } from '../lock/resume.ts'
import { isRunId } from '../record/run-id.ts'
import { sha256Of } from '../s3/connection.ts'
import { isLive, readHead, type StoredHead } from './heads.ts'
import { KEY_RUNS_MAX, WRITE_TRIES } from './limits.ts'
import { tooManyWriters, type RunStore } from './store.ts'

export type Claim = Pick<Holder, 'project' | 'key' | 'run' | 'job'>

interface KeyEntry {
  project: string
  /** The newest runs with the key, oldest first. */
  runs: string[]
  /** `at` is by the server's clock. */
  claim: (Pick<Holder, 'run' | 'job' | 'host' | 'pid'> & { at: number }) | null
}

const objectOf = (key: string): string => `.keys/${sha256Of(key)}`

async function readKey(store: RunStore, key: string): Promise<{ entries: KeyEntry[]; etag: string | null }> {
  const found = await store.get(objectOf(key))
  const entries = parseJson<KeyEntry[]>(found?.bytes.toString() ?? '')
  return { entries: Array.isArray(entries) ? entries : [], etag: found?.etag ?? null }
}

/** A run's init() may move it to another project. */
const hasKey = ({ status }: Head, project: string, key: string): boolean =>
  status?.project === project && status.key === key

async function holderOf(store: RunStore, entry: KeyEntry | undefined, wanted: Claim): Promise<Holder | null> {
  const { project, key } = wanted
  if (entry?.claim == null || entry.claim.run === wanted.run || !isRunId(entry.claim.run)) return null
  const { at, ...claim } = entry.claim
  if (existsSync(unusedPath(join(store.parent, claim.run)))) return null
  const stored = await readHead(store, claim.run)
  const header = stored?.head?.header
  if (stored !== null && header === undefined) return null
  // The claim comes before the first commit that shows it.
  const isStarting =
    store.now() - at < BUCKET_SILENT_MS && (header === undefined || header.at < at || header.isOpen)
  if (!isStarting && (header === undefined || !isLive(store, header) || !hasKey(header, project, key)))
    return null
  return { ...claim, project, key, dir: `${store.url}/${claim.run}`, since: at, beat: wallMs() }
}

/**
 * Returns who holds the key instead, or null if the run has it now.
 *
 * @param mode `add` lists the run under the key even if another one holds it, and `list` does only that.
 */
export async function claimKey(
  store: RunStore,
  wanted: Claim,
  mode: 'claim' | 'add' | 'list' = 'claim',
): Promise<Holder | null> {
  const { project, key, run, job } = wanted
  let refused: string | null | undefined
  for (let tries = 0; tries < WRITE_TRIES; tries++) {
    const { entries, etag } = await readKey(store, key)
    if (etag === refused) await store.learnEtagForm()
    const entry = entries.find((one) => one.project === project)
    const holder = mode === 'list' ? null : await holderOf(store, entry, wanted)
    if (holder !== null && mode === 'claim') return holder
    const own = { run, job, host: hostName(), pid: process.pid, at: store.now() }
    const claim = holder === null && mode !== 'list' ? own : (entry?.claim ?? null)
    const runs = [...new Set([...(entry?.runs ?? []), run])].sort().slice(-KEY_RUNS_MAX)
    const text = JSON.stringify([...entries.filter((one) => one !== entry), { project, runs, claim }])
    if ((await store.write(objectOf(key), text, etag)).is === 'written') return holder
    refused = etag
  }
  throw tooManyWriters(store, objectOf(key))
}

/**
 * Reads heads until it has found each project's newest run with the key, other than `except`.
 *
 * @returns The heads that it has read; null if only a list of all runs can tell.
 */
export async function headsByKey(
  store: RunStore,
  key: string,
  except: string | null,
): Promise<Map<string, StoredHead | null> | null> {
  const heads = new Map<string, StoredHead | null>()
  for (const { project, runs } of (await readKey(store, key)).entries) {
    let isFound = false
    for (const run of runs.filter((one) => one !== except && isRunId(one)).reverse()) {
      if (!heads.has(run)) heads.set(run, await readHead(store, run))
      const header = heads.get(run)?.head?.header
      isFound = header !== undefined && header.unfinished === undefined && hasKey(header, project, key)
      if (isFound) break
    }
    if (!isFound && runs.length >= KEY_RUNS_MAX) return null
  }
  return heads
}
