/**
 * Tells the undeclared nodes of a launch which run it has (launch/selection/peers.ts). They then join as
 * usual.
 */
import { signpostPorts } from '../../agent/discovery/core-signpost.ts'
import { messageOf } from '../../base/errors.ts'
import { isRunning } from '../../base/platform.ts'
import { isLaterRun } from '../../rank/index.ts'
import { readShared, removeShared } from '../../lock/index.ts'
import type { SupervisorEvent } from '../../record/index.ts'
import type { Endpoint } from '../../record/run-status.ts'
import type { EventView } from '../../state/types.ts'
import { bindWide, readKeys, type Router } from '../../transport/index.ts'
import { decodeFrame, encodeFrame, MixedReleases } from '../../wire/index.ts'
import { Offer } from './core-offer.ts'
import type { Discovery } from '../discovery/discovery.ts'
import { publish } from '../discovery/endpoint.ts'
import { showToOthers, type Ears as Listener } from '../listen.ts'
import type { Part } from '../part.ts'
import type { ServedRun } from '../services.ts'

interface OpenOffer {
  offer: Offer
  /** The supervisor that has made it. */
  instance: string
  router?: Router
}

export class PeerOffers implements Part {
  readonly #run: ServedRun
  readonly #listener: Listener
  readonly #discovery: Discovery
  /** By the rendezvous ID of the launch. */
  readonly #offers = new Map<string, OpenOffer>()
  /** How many members had joined earlier aggregators. */
  readonly #membersBefore: number
  /** Offers of those members, which count once an agent shows that the supervisor is still there. */
  readonly #unconfirmed: EventView[] = []
  #eventsSeen = 0
  #endpoint: Promise<Endpoint> | undefined

  constructor(run: ServedRun, listener: Listener, discovery: Discovery) {
    this.#run = run
    this.#listener = listener
    this.#discovery = discovery
    this.#membersBefore = run.state.roster.list.length
  }

  poll(now: number): void {
    const { state, options, session } = this.#run
    if (options.closing || options.time != null || session.closing) return
    const events = [...this.#unconfirmed.splice(0), ...state.events.slice(this.#eventsSeen)]
    for (const one of events) {
      const [{ instance }, event] = [one, one.event as SupervisorEvent]
      if (event.type !== 'offer') continue
      // Another job's offer may have the rendezvous ID of the live one, and would take its place.
      const index = state.roster.get(instance)?.index ?? -1
      if (index < this.#membersBefore && !state.reannounced.has(instance)) {
        if (state.roster.get(instance)?.hasEnded === false) this.#unconfirmed.push(one)
        continue
      }
      if (index < state.present.first) continue
      const known = this.#offers.get(event.rendezvous)
      const offer = known?.offer.since === event.since ? known.offer : new Offer(event.since, now)
      Object.assign(offer, { missing: event.missing, until: event.until ?? Infinity })
      offer.decision ??= event.decision
      offer.firstRun ??= event.firstRun
      offer.holder ??= event.holder
      this.#offers.set(event.rendezvous, Object.assign(known ?? {}, { offer, instance }))
      if (known === undefined) this.#listen(event.rendezvous).catch(this.#report)
    }
    this.#eventsSeen = state.events.length
    for (const [rendezvous, { offer, instance }] of this.#offers) {
      if (state.roster.get(instance)?.hasEnded !== false) offer.until = Math.min(offer.until, now)
      if (offer.isExpired(now)) this.#withdraw(rendezvous)
    }
  }

  delaysEnd(now: number): boolean {
    this.poll(now)
    if (this.#offers.size === 0) return false
    const guests = new Set(
      this.#run.state.members().flatMap(({ origin }) => (origin.guest ? origin.node : [])),
    )
    return [...this.#offers.values()].some(({ offer }) => {
      offer.until = Math.min(offer.until, now)
      // The nodes of a later run need not join this one.
      return offer.awaitsPeers(now, isLaterRun(offer.decision, this.#run.election.meeting) ? null : guests)
    })
  }

  close(): void {
    const { session, election } = this.#run
    for (const rendezvous of this.#offers.keys()) this.#withdraw(rendezvous)
    if (this.#endpoint !== undefined && session.state === 'ended') this.#withdraw(election.meeting)
  }

  readonly #report = (error: unknown): void =>
    this.#run.lifetime.log(`other nodes cannot join: ${messageOf(error)}`)

  async #listenForNodes(): Promise<Endpoint> {
    const { options, lifetime } = this.#run
    await this.#listener.widen()
    const endpoint = publish(this.#run, this.#listener, false)
    showToOthers(options.parent, endpoint, lifetime.log)
    // The agent of this node serves discovery only after one of its ranks has called init().
    this.#discovery.open()
    return endpoint
  }

  async #listen(meeting: string): Promise<void> {
    const [{ options, lifetime }, open] = [this.#run, this.#offers.get(meeting)]
    const { wide: external, ...endpoint } = await (this.#endpoint ??= this.#listenForNodes())
    if (external === undefined || open === undefined) return
    const onFrame = (peer: Buffer, bytes: Buffer): void =>
      void open.router?.send(peer, this.#answer(bytes, meeting, endpoint))
    for (const port of [...signpostPorts(meeting), 0]) {
      const router = await bindWide({ port, keys: readKeys(external.secretFile), onFrame }).catch(() => null)
      if (router === null) continue
      if (this.#offers.get(meeting) !== open) return router.close()
      open.router = router
      return showToOthers(
        options.parent,
        { ...endpoint, meeting, wide: { ...external, port: router.port } },
        lifetime.log,
      )
    }
  }

  #answer(bytes: Buffer, meeting: string, { run, hostname: host, port }: Endpoint): Uint8Array {
    try {
      const { type, body } = decodeFrame(bytes)
      const offer = this.#run.session.closing ? undefined : this.#offers.get(meeting)?.offer
      const isAsked = type === 'HELLO' && body.meeting === meeting
      if (isAsked && body.peer && offer?.admits(body.host, body.peer, this.#run.clock())) {
        return encodeFrame('REDIRECT', 0, {
          host,
          port,
          run,
          ...(offer.decision && { decision: offer.decision }),
          ...(offer.firstRun && { firstRun: offer.firstRun }),
          // `until` comes too late for a node that has already begun the next launch.
          ...(offer.holder && !isRunning(...offer.holder) && { isOver: true }),
        })
      }
    } catch (error) {
      // It is refused like any other unknown peer.
      if (error instanceof MixedReleases) this.#run.lifetime.emit('mixedReleases', error.warning)
    }
    const message = `this node does not belong to run ${run}`
    return encodeFrame('REFUSE', 0, { code: 'PROTOCOL', message, remedy: 'try the next port' })
  }

  #withdraw(meeting: string): void {
    const { options, election, lifetime } = this.#run
    this.#offers.get(meeting)?.router?.close()
    this.#offers.delete(meeting)
    try {
      const isOurs = !lifetime.isFenced && readShared(options.parent, meeting)?.run === election.run
      if (isOurs) removeShared(options.parent, meeting)
    } catch {
      // No process answers at the address in it.
    }
  }
}
