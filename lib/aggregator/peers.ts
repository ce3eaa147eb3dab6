/** Tells the undeclared nodes of a launch which run it has (launch/peers.ts). They then join as usual. */
import { signpostPorts } from '../agent/discovery/core-signpost.ts'
import { SignpostHolder } from '../agent/discovery/signpost.ts'
import { messageOf } from '../base/errors.ts'
import { readShared, removeShared } from '../lock/index.ts'
import type { SupervisorEvent } from '../record/index.ts'
import type { Endpoint } from '../record/run-status.ts'
import { bindWide, readKeys, type Router } from '../transport/index.ts'
import { decodeFrame, encodeFrame } from '../wire/index.ts'
import { Offer } from './core-offer.ts'
import { publish } from './endpoint.ts'
import { showToOthers, type Ears } from './listen.ts'
import type { Part } from './part.ts'
import type { ServedRun } from './services.ts'

interface Listener {
  offer: Offer
  /** The supervisor that has made it. */
  instance: string
  router?: Router
}

export class PeerOffers implements Part {
  readonly #run: ServedRun
  readonly #ears: Ears
  /** By the rendezvous ID of the launch. */
  readonly #listeners = new Map<string, Listener>()
  #eventsSeen = 0
  #endpoint: Promise<Endpoint> | undefined
  #signpost: SignpostHolder | undefined

  constructor(run: ServedRun, ears: Ears) {
    this.#run = run
    this.#ears = ears
  }

  poll(now: number): void {
    const { state, options, session } = this.#run
    if (options.closing || options.time != null || session.closing) return
    for (const { instance, event: body } of state.events.slice(this.#eventsSeen)) {
      const event = body as SupervisorEvent
      if (event.type !== 'offer' || (state.roster.get(instance)?.index ?? -1) < state.present.first) continue
      const known = this.#listeners.get(event.rendezvous)
      const offer = known?.offer.since === event.since ? known.offer : new Offer(event.since, now)
      Object.assign(offer, { missing: event.missing, until: event.until ?? Infinity })
      offer.decision ??= event.decision
      this.#listeners.set(event.rendezvous, Object.assign(known ?? {}, { offer, instance }))
      if (known === undefined) this.#listen(event.rendezvous).catch(this.#report)
    }
    this.#eventsSeen = state.events.length
    for (const [rendezvous, { offer, instance }] of this.#listeners) {
      if (state.roster.get(instance)?.hasEnded !== false) offer.until = Math.min(offer.until, now)
      if (offer.isExpired(now)) this.#withdraw(rendezvous)
    }
  }

  delaysEnd(now: number): boolean {
    this.poll(now)
    if (this.#listeners.size === 0) return false
    const guests = new Set(
      this.#run.state.members().flatMap(({ origin }) => (origin.guest ? origin.node : [])),
    )
    return [...this.#listeners.values()].some(({ offer }) => {
      offer.until = Math.min(offer.until, now)
      return offer.awaitsPeers(now, guests)
    })
  }

  close(): void {
    const { session, won } = this.#run
    for (const rendezvous of this.#listeners.keys()) this.#withdraw(rendezvous)
    this.#signpost?.close()
    if (this.#endpoint !== undefined && session.state === 'ended') this.#withdraw(won.meeting)
  }

  readonly #report = (error: unknown): void =>
    this.#run.life.log(`other nodes cannot join: ${messageOf(error)}`)

  async #widen(): Promise<Endpoint> {
    const { options, life, won } = this.#run
    await this.#ears.widen()
    const endpoint = publish(this.#run, this.#ears, false)
    showToOthers(options.parent, endpoint, life.log)
    // The agent of this node serves discovery only after one of its ranks has called init().
    if (options.secretFile !== null && endpoint.wide !== undefined) {
      const here = { hosts: [...endpoint.wide.addresses], port: endpoint.wide.port }
      this.#signpost = new SignpostHolder(won.meeting, { say: life.log, once: life.log }, () =>
        here.hosts.length > 0 ? here : null,
      )
      this.#signpost.bind(readKeys(options.secretFile))
    }
    return endpoint
  }

  async #listen(meeting: string): Promise<void> {
    const [{ options, life }, listener] = [this.#run, this.#listeners.get(meeting)]
    const { wide, ...endpoint } = await (this.#endpoint ??= this.#widen())
    if (wide === undefined || listener === undefined) return
    const onFrame = (peer: Buffer, bytes: Buffer): void =>
      void listener.router?.send(peer, this.#answer(bytes, meeting, endpoint))
    for (const port of [...signpostPorts(meeting), 0]) {
      const router = await bindWide({ port, keys: readKeys(wide.secretFile), onFrame }).catch(() => null)
      if (router === null) continue
      if (this.#listeners.get(meeting) !== listener) return router.close()
      listener.router = router
      return showToOthers(
        options.parent,
        { ...endpoint, meeting, wide: { ...wide, port: router.port } },
        life.log,
      )
    }
  }

  #answer(bytes: Buffer, meeting: string, { run, hostname: host, port }: Endpoint): Uint8Array {
    try {
      const { type, body } = decodeFrame(bytes)
      const offer = this.#run.session.closing ? undefined : this.#listeners.get(meeting)?.offer
      const isAsked = type === 'HELLO' && body.meeting === meeting
      if (isAsked && body.peer && offer?.admits(body.host, body.peer, this.#run.clock())) {
        return encodeFrame('REDIRECT', 0, {
          host,
          port,
          run,
          ...(offer.decision && { decision: offer.decision }),
        })
      }
    } catch {
      // It is refused like any other stranger.
    }
    const message = `this node does not belong to run ${run}`
    return encodeFrame('REFUSE', 0, { code: 'PROTOCOL', message, remedy: 'try the next port' })
  }

  #withdraw(meeting: string): void {
    const { options, won, life } = this.#run
    this.#listeners.get(meeting)?.router?.close()
    this.#listeners.delete(meeting)
    try {
      const isOurs = !life.isFenced && readShared(options.parent, meeting)?.run === won.run
      if (isOurs) removeShared(options.parent, meeting)
    } catch {
      // Nobody answers at the address in it.
    }
  }
}
