/**
 * Looks for the run of a launch's rank 0 until it is found, for a peer's supervisor
 * (launch/selection/peers.ts).
 */
import { basename, dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { ask, question } from '../../agent/discovery/ask.ts'
import { signpostPorts } from '../../agent/discovery/core-signpost.ts'
import { Names } from '../../agent/discovery/names.ts'
import { RECONNECT_MS_MAX, RECONNECT_MS_MIN, SCAN_INTERVAL_MS } from '../../agent/limits.ts'
import { present } from '../../base/assert.ts'
import { sleep, wallMs } from '../../base/clock.ts'
import { hostName, isRunning } from '../../base/platform.ts'
import { addToJobLog, nodesScope, readJobLog, type NodeLine } from '../../journal/job-runs.ts'
import { newestLaunch, type FoundHead, type NodeLaunch } from '../../launch/selection/peers.ts'
import { writeJson } from '../../ledger/json-file.ts'
import { readShared } from '../../lock/meeting.ts'
import { unusedPath, type Unused } from '../../lock/resume.ts'
import { meetingOfRun, parseHost, type Decision } from '../../rank/index.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { readKeys } from '../../transport/index.ts'
import { encodeFrame } from '../../wire/index.ts'
import type { StepRequest } from './step.ts'

interface Search {
  launch: NodeLaunch
  /** The directory of the run that the supervisor has opened. */
  own: string
  secretFile: string | null
  head: string | null
}

type Address = [host: string, port: number, secretFile: string]

type Answer = FoundHead & Partial<{ decision: string; firstRun: string; isOver: boolean }>

export async function findHead(search: Search): Promise<FoundHead> {
  const { isFirst } = search.launch
  const { run, isSameHost, firstRun } = await askUntil(
    search,
    (found) => found.run !== basename(search.own) && (found.decision !== undefined || !isFirst),
  )
  try {
    writeJson(unusedPath(search.own), { joined: run, role: DEFAULT_ROLE } satisfies Unused)
  } catch {
    // The empty run stays.
  }
  const isFirstRun = firstRun === meetingOfRun(run, process.getuid?.() ?? 0)
  return { run, isSameHost, laterRun: isFirstRun ? undefined : firstRun }
}

/** Adds the head's decision to the job's log, where the ranks of this node wait for it. */
export async function followHead(
  [path, mark, , decided]: StepRequest,
  search: Omit<Search, 'launch'>,
): Promise<FoundHead> {
  const lines = readJobLog<NodeLine>(path, nodesScope(mark))
  const launch = present(
    newestLaunch(lines.filter((one) => 'at' in one)),
    'the caller has reported its launch',
  )
  const { run: joined, laterRun } = lines.find((one) => 'run' in one) ?? {}
  const events = readJobLog(path, mark)
  const mine = events.filter((one) => 'home' in one).find(({ claim }) => claim === decided)
  const decisionIn = (answer: Answer): Decision | null => {
    const decision = JSON.parse(answer.decision ?? 'null') as Decision | null
    return decision && decision.base === mine?.root ? { ...decision, base: mine.home } : decision
  }
  const previous = events.findLast((one) => 'decided' in one)?.decision
  // The head offers a launch until it has noticed the next one.
  const isStale = (answer: Answer): boolean =>
    answer.isOver === true &&
    (isDeepStrictEqual(decisionIn(answer), previous) ||
      (!launch.isFirst && decisionIn(answer)?.base === (laterRun ?? '')))
  const found = await askUntil(
    { ...search, launch },
    (one) => one.run === joined && one.decision !== undefined && !isStale(one),
  )
  addToJobLog(path, { launch: mark, decided, decision: decisionIn(found) })
  return found
}

async function askUntil(search: Search, accepts: (answer: Answer) => boolean): Promise<Answer> {
  const [{ launch, own }, names, supervisor] = [search, new Names(), process.ppid]
  let endedAt = Infinity
  setInterval(() => {
    if (process.ppid !== supervisor) process.exit(1)
    if (!isRunning(...launch.holder)) endedAt = Math.min(endedAt, wallMs())
  }, SCAN_INTERVAL_MS).unref()
  // Durations, because the clocks of two nodes may differ.
  const ago = (time: number): number => Math.max(0, wallMs() - time)
  // Without a launcher, any of this node's ranks may have come first.
  const firstRank = launch.holder[0] === launch.pid ? 0 : launch.first
  const hello = (): Uint8Array =>
    encodeFrame('HELLO', 0, {
      ...question('0', launch.rendezvous),
      peer: {
        job: basename(own),
        seat: firstRank,
        ranks: launch.ranks,
        startedAgo: ago(launch.at),
        endedAgo: ago(endedAt),
      },
    })
  const askAt = async ([host, port, secretFile]: Address): Promise<Answer> => {
    const reply = await ask({ host, port, keys: readKeys(secretFile) }, hello)
    if (reply.type !== 'REDIRECT' || reply.body.run === undefined) throw new Error('not admitted')
    const { run, decision, firstRun, isOver } = reply.body
    return { run, isSameHost: reply.body.host === hostName(), decision, firstRun, isOver }
  }
  for (; ; await sleep(Math.min(RECONNECT_MS_MAX, RECONNECT_MS_MIN + ago(launch.at) / 10))) {
    const found = await Promise.any(addressesOf(search, names).map(askAt)).catch(() => null)
    if (found !== null && accepts(found)) return found
  }
}

function addressesOf({ launch, own, secretFile, head }: Search, names: Names): Address[] {
  const { wide, hostname: node } = readShared(dirname(own), launch.rendezvous) ?? {}
  const hosts = node === hostName() ? ['127.0.0.1'] : (wide?.addresses ?? [])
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
