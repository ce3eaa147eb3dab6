/** Looks for the run of a launch's rank 0 until it is found, for a peer's supervisor (launch/peers.ts). */
import { hostname } from 'node:os'
import { basename, dirname } from 'node:path'
import { ask, question } from '../../agent/discovery/ask.ts'
import { signpostPorts } from '../../agent/discovery/core-signpost.ts'
import { Names } from '../../agent/discovery/names.ts'
import { RECONNECT_MS_MAX, RECONNECT_MS_MIN, SCAN_INTERVAL_MS } from '../../agent/limits.ts'
import { sleep, wallMs } from '../../base/clock.ts'
import { isRunning } from '../../base/platform.ts'
import type { FoundHead, NodeLaunch } from '../../launch/peers.ts'
import { writeJson } from '../../ledger/json-file.ts'
import { readShared } from '../../lock/meeting.ts'
import { unusedPath, type Unused } from '../../lock/resume.ts'
import { parseHost } from '../../rank/index.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { readKeys } from '../../transport/index.ts'
import { encodeFrame } from '../../wire/index.ts'

interface Search {
  launch: NodeLaunch
  /** The directory of the run that the supervisor has opened. */
  own: string
  secretFile: string | null
  head: string | null
}

type Address = [host: string, port: number, secretFile: string]

export async function findHead(search: Search): Promise<FoundHead> {
  const [{ launch, own }, names, supervisor] = [search, new Names(), process.ppid]
  let endedAt = Infinity
  setInterval(() => {
    if (process.ppid !== supervisor) process.exit(1)
    if (!isRunning(...launch.holder)) endedAt = Math.min(endedAt, wallMs())
  }, SCAN_INTERVAL_MS).unref()
  // Durations, because the clocks of two nodes may differ.
  const ago = (time: number): number => Math.max(0, wallMs() - time)
  // Without a launcher, any of this node's ranks may have come first.
  const seat = launch.holder[0] === launch.pid ? 0 : launch.first
  const hello = (): Uint8Array =>
    encodeFrame('HELLO', 0, {
      ...question('0', launch.rendezvous),
      peer: {
        job: basename(own),
        seat,
        ranks: launch.ranks,
        startedAgo: ago(launch.at),
        endedAgo: ago(endedAt),
      },
    })
  const askAt = async ([host, port, secretFile]: Address): Promise<FoundHead> => {
    const told = await ask({ host, port, keys: readKeys(secretFile) }, hello)
    if (told.type !== 'REDIRECT' || told.body.run === undefined) throw new Error('not admitted')
    return { run: told.body.run, isSameHost: told.body.host === hostname() }
  }
  for (; ; await sleep(Math.min(RECONNECT_MS_MAX, RECONNECT_MS_MIN + ago(launch.at) / 10))) {
    const found = await Promise.any(addressesOf(search, names).map(askAt)).catch(() => null)
    if (found === null || found.run === basename(own)) continue
    try {
      writeJson(unusedPath(own), { joined: found.run, role: DEFAULT_ROLE } satisfies Unused)
    } catch {
      // The empty run stays.
    }
    return found
  }
}

function addressesOf({ launch, own, secretFile, head }: Search, names: Names): Address[] {
  const { wide, hostname: node } = readShared(dirname(own), launch.rendezvous) ?? {}
  const hosts = node === hostname() ? ['127.0.0.1'] : (wide?.addresses ?? [])
  const shared = hosts.flatMap((host): Address[] => (wide ? [[host, wide.port, wide.secretFile]] : []))
  if (secretFile === null) return shared
  const named = [launch.host, parseHost(head ?? '')?.host].flatMap(
    (one) => (one && names.addresses(one)) || [],
  )
  const ports = signpostPorts(launch.rendezvous)
  return [
    ...shared,
    ...[...new Set(named)].flatMap((host) => ports.map((port): Address => [host, port, secretFile])),
  ]
}
