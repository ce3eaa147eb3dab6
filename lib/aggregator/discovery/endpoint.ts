/** Publishes where agents reach this aggregator, and opens it to jobs on other nodes that ask to join. */
import { existsSync, rmSync } from 'node:fs'
import { messageOf } from '../../base/errors.ts'
import { hostName } from '../../base/platform.ts'
import { procStart } from '../../journal/index.ts'
import { REQUESTS_POLL_MS } from '../limits.ts'
import { writeMeeting } from '../../lock/index.ts'
import { joinRequestPath } from '../../lock/resume.ts'
import type { Endpoint } from '../../record/run-status.ts'
import { headNames } from '../../state/session-facts.ts'
import { encodeFrame, type Bodies, type FrameType } from '../../wire/index.ts'
import { listen, showToOthers, type Ears as Listener } from '../listen.ts'
import type { Part } from '../part.ts'
import type { ServedRun } from '../services.ts'

export function listenFor(run: ServedRun): Promise<Listener> {
  const { options, election, fence, isMultiNode, lifetime, state, intake, clock } = run
  const [{ meeting, dir }, { lockDir, secretFile }, { term }] = [election, options, fence]
  return listen({
    meeting,
    term,
    dir,
    lockDir,
    wide: isMultiNode,
    secretFile,
    diary: lifetime.log,
    hosts: () => headNames(state),
    onFrame: (frame, reply) =>
      intake.take(frame, clock(), <T extends FrameType>(type: T, body: Bodies[T]) =>
        reply(encodeFrame(type, term, body)),
      ),
  })
}

/** From now on agents, `sync` and the supervisor find this run. */
export function announce(served: ServedRun, listener: Listener): void {
  const { election, session, fence, lifetime, guard, status } = served
  const [{ run, dir, meeting }, { project, key }, { term }] = [election, session.last, fence]
  publish(served, listener, false)
  status.write('if due')
  lifetime.log(`serving run ${run} under term ${term} on port ${listener.port}, key '${key}'`)
  const [secretFile, aside] = [listener.wide()?.secretFile ?? null, election.aside?.file ?? null]
  const unsure = guard.begin(lifetime.log)
  lifetime.answer({
    ready: { run, dir, meeting, project, key, term, pid: process.pid, secretFile, aside, unsure },
  })
}

export function publish(served: ServedRun, listener: Listener, isJoinRequested: boolean): Endpoint {
  const { options, election, session, fence, ledger, backends, latest, openedAt, lifetime } = served
  const [{ run, dir, meeting, apart }, external, { pid }] = [election, listener.wide(), process]
  const endpoint: Endpoint = {
    meeting,
    run,
    dir,
    host: '127.0.0.1',
    hostname: hostName(),
    port: listener.port,
    pid,
    procStart: procStart(pid),
    term: fence.term,
    uid: process.getuid?.(),
    ledger: ledger.id,
    key: session.last.key,
    state: session.state,
    ...(external !== null && { wide: external }),
    ...(apart && { apart }),
    ...(options.adopt && { adopted: true }),
    ...(isJoinRequested && { widened: true }),
  }
  for (const backend of backends) backend.announce(endpoint, latest === 0 ? Infinity : openedAt - latest)
  writeMeeting(options.lockDir, endpoint)
  if (external !== null && served.isMultiNode) showToOthers(options.parent, endpoint, lifetime.log)
  return endpoint
}

/** Other jobs and `attach` leave their requests as files, because they may have no way to connect. */
export function joinRequests(run: ServedRun, listener: Listener): Part {
  const { session, naming, lifetime } = run
  const request = joinRequestPath(run.election.dir, run.fence.term)
  let [seenAt, isJoinRequested] = [-Infinity, false]
  const listenForNodes = async (): Promise<void> => {
    await listener.widen()
    if (session.state !== 'ended') publish(run, listener, true)
    rmSync(request, { force: true })
  }
  return {
    poll(now) {
      if (Math.abs(now - seenAt) < REQUESTS_POLL_MS || session.closing) return
      seenAt = now
      if (naming.isUnused) void session.giveUpKey()
      if (isJoinRequested || !existsSync(request)) return
      isJoinRequested = true
      listenForNodes().catch((error: unknown) => lifetime.log(`other nodes cannot join: ${messageOf(error)}`))
    },
  }
}

/** Counts them here and at the discovery endpoints of this job. */
export const deniedConnections = ({ intake, status, lifetime }: ServedRun, listener: Listener): Part => ({
  poll() {
    const denied = listener.denied + intake.agents.denied
    if (denied <= status.denied) return
    if (status.denied === 0) {
      lifetime.log(
        'closed a connection that did not authenticate with the run secret; rankzero status shows the count',
      )
    }
    status.denied = denied
    status.changed()
  },
})
