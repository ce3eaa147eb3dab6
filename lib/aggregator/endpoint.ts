/** Publishes where agents reach this aggregator, and opens it to jobs on other nodes that ask to join. */
import { existsSync, rmSync } from 'node:fs'
import { hostname } from 'node:os'
import { messageOf } from '../base/errors.ts'
import { procStart } from '../journal/index.ts'
import { REQUESTS_POLL_MS } from './limits.ts'
import { writeMeeting } from '../lock/index.ts'
import { joinRequestPath } from '../lock/resume.ts'
import type { Endpoint } from '../record/run-status.ts'
import { headNames } from '../state/session-facts.ts'
import { encodeFrame, type Bodies, type FrameType } from '../wire/index.ts'
import { listen, showToOthers, type Ears } from './listen.ts'
import type { Part } from './part.ts'
import type { ServedRun } from './services.ts'

export function listenFor(run: ServedRun): Promise<Ears> {
  const { options, won, fence, wide, life, state, intake, clock } = run
  const [{ meeting, dir }, { lockDir, secretFile }, { term }] = [won, options, fence]
  return listen({
    meeting,
    term,
    dir,
    lockDir,
    wide,
    secretFile,
    diary: life.log,
    hosts: () => headNames(state),
    onFrame: (frame, reply) =>
      intake.take(frame, clock(), <T extends FrameType>(type: T, body: Bodies[T]) =>
        reply(encodeFrame(type, term, body)),
      ),
  })
}

/** From now on agents, `sync` and the supervisor find this run. */
export function announce(served: ServedRun, ears: Ears): void {
  const { won, session, fence, life, guard, status } = served
  const [{ run, dir, meeting }, { project, key }, { term }] = [won, session.last, fence]
  publish(served, ears, false)
  status.write('if due')
  life.log(`serving run ${run} under term ${term} on port ${ears.port}, key '${key}'`)
  const [secretFile, aside] = [ears.wide()?.secretFile ?? null, won.aside?.file ?? null]
  const unsure = guard.begin(life.log)
  life.answer({
    ready: { run, dir, meeting, project, key, term, pid: process.pid, secretFile, aside, unsure },
  })
}

export function publish(served: ServedRun, ears: Ears, isWidened: boolean): Endpoint {
  const { options, won, session, fence, ledger, backends, latest, openedAt, life } = served
  const [{ run, dir, meeting, apart }, wide, { pid }] = [won, ears.wide(), process]
  const endpoint: Endpoint = {
    meeting,
    run,
    dir,
    host: '127.0.0.1',
    hostname: hostname(),
    port: ears.port,
    pid,
    procStart: procStart(pid),
    term: fence.term,
    uid: process.getuid?.(),
    ledger: ledger.id,
    key: session.last.key,
    state: session.state,
    ...(wide !== null && { wide }),
    ...(apart && { apart }),
    ...(options.adopt && { adopted: true }),
    ...(isWidened && { widened: true }),
  }
  for (const backend of backends) backend.announce(endpoint, latest === 0 ? Infinity : openedAt - latest)
  writeMeeting(options.lockDir, endpoint)
  if (wide !== null && served.wide) showToOthers(options.parent, endpoint, life.log)
  return endpoint
}

/** Other jobs and `attach` leave their requests as files, because they may have no way to connect. */
export function joinRequests(run: ServedRun, ears: Ears): Part {
  const { session, naming, life } = run
  const request = joinRequestPath(run.won.dir, run.fence.term)
  let [seenAt, isWidened] = [-Infinity, false]
  const widen = async (): Promise<void> => {
    await ears.widen()
    if (session.state !== 'ended') publish(run, ears, true)
    rmSync(request, { force: true })
  }
  return {
    poll(now) {
      if (Math.abs(now - seenAt) < REQUESTS_POLL_MS || session.closing) return
      seenAt = now
      if (naming.isUnused) void session.giveUpKey()
      if (isWidened || !existsSync(request)) return
      isWidened = true
      widen().catch((error: unknown) => life.log(`other nodes cannot join: ${messageOf(error)}`))
    },
  }
}

/** Counts them here and at the discovery endpoints of this job. */
export const deniedConnections = ({ intake, status, life }: ServedRun, ears: Ears): Part => ({
  poll() {
    const denied = ears.denied + intake.agents.denied
    if (denied <= status.denied) return
    if (status.denied === 0) {
      life.log(
        'closed a connection that did not authenticate with the run secret; rankzero status shows the count',
      )
    }
    status.denied = denied
    status.changed()
  },
})
