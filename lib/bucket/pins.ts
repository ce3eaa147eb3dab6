/**
 * Marks the versions that processes use, so that the cache keeps their files. Hosts that share a home volume
 * cannot see each other's processes, so to them a pin is a lease, which the agent of its host renews.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { readdir, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { storeOf } from '../artifact/index.ts'
import { wallMs } from '../base/clock.ts'
import { hostName } from '../base/platform.ts'
import { procStart } from '../journal/index.ts'
import { PIN_LEASE_MS, PIN_RENEW_MS } from './limits.ts'

const pinsOf = (parent: string): string => join(storeOf(parent), 'pins')

/** Keeps the files of a version for as long as the process lives. */
export function pin(parent: string, pid: number, digest: string): void {
  if (pid === 0) return
  mkdirSync(pinsOf(parent), { recursive: true })
  writeFileSync(join(pinsOf(parent), `${digest} ${pid} ${procStart(pid)} ${hostName()}`), '')
}

/** Null for a process of another host. */
function isHolderAlive(name: string): boolean | null {
  const [, pid, start, host] = name.split(' ')
  return host === hostName() ? procStart(Number(pid)) === Number(start) : null
}

/** The digests of the versions in use. Removes all other pins. */
export function pinned(parent: string): string[] {
  return (existsSync(pinsOf(parent)) ? readdirSync(pinsOf(parent)) : []).flatMap((name) => {
    const path = join(pinsOf(parent), name)
    const renewedAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (isHolderAlive(name) ?? wallMs() - renewedAt < PIN_LEASE_MS) return name.split(' ', 1)
    rmSync(path, { force: true })
    return []
  })
}

/** Covers the other buckets beside `parent` too, which later runs of the job may use. Never rejects. */
export async function renewPins(parent: string): Promise<void> {
  const [root, now] = [dirname(parent), new Date(wallMs())]
  for (const bucket of await readdir(root).catch(() => [])) {
    const folder = pinsOf(join(root, bucket))
    for (const name of await readdir(folder).catch(() => [])) {
      if (isHolderAlive(name) === true) await utimes(join(folder, name), now, now).catch(() => {})
    }
  }
}

/** Also renews at once, because a process with many short runs has a new agent for each. */
export function keepRenewingPins(parent: string): void {
  void renewPins(parent)
  setInterval(() => void renewPins(parent), PIN_RENEW_MS).unref()
}
