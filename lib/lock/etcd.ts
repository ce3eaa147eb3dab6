/**
 * etcd as lock server, by the JSON gateway that each member has on its client port (etcd 3.4 and later).
 *
 * In: its servers, names, who wants them. Out: who has them, and leases.
 * Invariants: a call ends within `callMs`, and asks another server when one does not answer; each change is
 * one transaction that says what it expects, so that one whose answer was lost can be repeated.
 * All 64-bit numbers are texts there, and what is false or 0 is left out.
 */
import { rereadKey, type Key } from '../config/keys.ts'
import { messageOf } from '../base/errors.ts'
import { isAnswer, remedyOf, type Answer, type Failure } from '../http/core-answer.ts'
import { HttpClient } from '../http/index.ts'
import { LEASE_BEAT_PART, LEASE_MS } from './limits.ts'
import type { Holder } from './holder.ts'

export interface LockServersOptions {
  /** URLs of their client ports. */
  servers: readonly string[]
  /** Null: etcd has no users. */
  user: string | null
  password: Key
  caBundle: string | null
  /** One call may take so long (ms). */
  callMs?: number
}

/** Who has a name. `mark`: of this hold, and of no other. */
export interface Entry {
  holder: Holder
  mark: string
  /** Of the last change, by which it is told from all others. */
  revision: string
}

type Body = Readonly<Record<string, unknown>>

/** Everything that we keep there is below it. */
const PREFIX = 'rankzero/keys/'
const base64 = (text: string): string => Buffer.from(text).toString('base64')
const keyOf = (name: string): string => base64(`${PREFIX}${name}`)
const NOBODY = { project: '', key: '', run: '?', dir: '?', host: '?', pid: 0, since: 0, beat: 0 }

export class Etcd {
  readonly #options: LockServersOptions
  readonly #clients: readonly HttpClient[]
  /** The one that answered last. */
  #at = 0
  #token = ''
  #password: Key
  #isClosed = false

  constructor(options: LockServersOptions) {
    const { servers, caBundle, password } = this.#options = options
    this.#password = password
    const secrets = 'value' in password ? [[password.value, 'the password'] as const] : []
    this.#clients = servers.map((server) =>
      new HttpClient({ server: server.replace(/\/+$/, ''), caBundle, secrets }))
  }

  /** Separated by commas. */
  get urls(): string { return this.#options.servers.join() }

  /** By names; null: nobody has it. Throws when no server answers, as all of these do. */
  async read(names: readonly string[]): Promise<(Entry | null)[]> {
    return entriesOf(await this.#post('kv/txn', { success: names.map(rangeOf) }))
  }

  /** A new lease: its id. */
  async grant(ms: number): Promise<{ lease: string; ttlMs: number }> {
    const { ID, TTL } = await this.#post('lease/grant', { TTL: `${Math.ceil(ms / 1000)}` })
    return { lease: String(ID), ttlMs: Number(TTL) * 1000 }
  }

  /**
   * Takes all names, if each is as it was read; the revision of that, which is higher than that of any holder
   * before. Else who has them.
   */
  async take(
    names: readonly string[], before: readonly (Entry | null)[], entry: Omit<Entry, 'revision'>,
    lease: string,
  ): Promise<string | (Entry | null)[]> {
    const value = base64(JSON.stringify({ ...entry.holder, mark: entry.mark }))
    const got = await this.#post('kv/txn', {
      compare: names.map((name, i) => isAt(name, before[i]?.revision ?? '0')),
      success: names.map((name) => ({ requestPut: { key: keyOf(name), value, lease } })),
      failure: names.map(rangeOf),
    })
    return got['succeeded'] === true ? String((got['header'] as Body)['revision']) : entriesOf(got)
  }

  /** Whether nobody has changed them since. */
  async isUnchanged(names: readonly string[], revision: string): Promise<boolean> {
    const got = await this.#post('kv/txn', { compare: names.map((name) => isAt(name, revision)) })
    return got['succeeded'] === true
  }

  /** How long it lives from now on (ms); null: it is over. */
  async renew(lease: string): Promise<number | null> {
    const { result } = await this.#post('lease/keepalive', { ID: lease })
    if (typeof result !== 'object' || result === null) throw new Error('lease/keepalive: no result')
    const ttl = Number((result as Body)['TTL'] ?? 0)
    return ttl > 0 ? ttl * 1000 : null
  }

  /** With what was taken by it. */
  async revoke(lease: string): Promise<void> {
    await this.#post('lease/revoke', { ID: lease })
  }

  /** What each server says of itself; an Error: why it says nothing. */
  async versions(): Promise<{ server: string; version: string | Error }[]> {
    return Promise.all(this.#clients.map(async (client) => {
      const { signal } = this.#limit()
      const got = await client.call({ method: 'GET', path: '/version' }, signal)
      const version = isAnswer(got) ? got.body?.['etcdserver'] : null
      const { server } = client
      if (typeof version === 'string') return { server, version }
      return { server, version: new Error(this.#textOf(client, got, signal)) }
    }))
  }

  /** Nothing is asked any more: leases that were not given back end by themselves. */
  close(): void {
    this.#isClosed = true
    for (const client of this.#clients) client.close()
  }

  #limit(): { signal: AbortSignal } {
    return { signal: AbortSignal.timeout(this.#options.callMs ?? LEASE_MS * LEASE_BEAT_PART) }
  }

  async #post(path: string, body: Body): Promise<Body> {
    const { signal } = this.#limit()
    let why = 'the etcd client is closed'
    for (let tries = 0; tries < this.#clients.length && !signal.aborted && !this.#isClosed; tries++) {
      const client = this.#clients[this.#at % this.#clients.length]!
      const got = await this.#authorized(client, path, body, signal)
      if (isAnswer(got) && got.status === 200 && got.body !== null && !('error' in got.body)) return got.body
      why = this.#textOf(client, got, signal)
      this.#at++
    }
    throw new Error(why)
  }

  /** A token is good for some minutes, and for as long as its server remembers it. */
  async #authorized(
    client: HttpClient, path: string, body: Body, signal: AbortSignal,
  ): Promise<Answer | Failure> {
    const { user } = this.#options
    const call = (path: string, body: Body): Promise<Answer | Failure> => {
      const headers: Record<string, string> = { 'content-type': 'application/json' }
      if (this.#token !== '') headers['authorization'] = this.#token
      const request = { method: 'POST', path: `/v3/${path}`, body: JSON.stringify(body), headers } as const
      return client.call(request, signal)
    }
    if (user === null) return call(path, body)
    const before = this.#token
    const got = before === '' ? null : await call(path, body)
    if (got !== null && !(isAnswer(got) && isUnknown(got))) return got
    const password = this.#password
    if ('why' in password) return { code: 'EACCES', message: password.why }
    if (this.#token === before) {
      this.#token = ''
      const met = await call('auth/authenticate', { name: user, password: password.value })
      // etcd without users refuses to know one, and then needs none.
      if (isAnswer(met) && typeof met.body?.['token'] === 'string') this.#token = met.body['token']
      else if (!isAnswer(met) || !/authentication is not enabled/.test(met.text)) {
        // For the next attempt: the password may have been rotated.
        if (isAnswer(met)) this.#password = await rereadKey(password)
        return met
      }
    }
    return call(path, body)
  }

  #textOf({ server }: HttpClient, got: Answer | Failure, signal: AbortSignal): string {
    if (isAnswer(got)) {
      const said = String(got.body?.['message'] ?? messageOf(got.body?.['error'] ?? ''))
      const remedy = /user name is empty/.test(said) ? ' (set RANKZERO_LOCK_USER)' : ''
      return `${server}: HTTP ${got.status}: `
        + `${said || 'unexpected response; etcd 3.4 or later is required'}${remedy}`
    }
    if (signal.aborted) return `${server}: no response`
    const remedy = remedyOf(got, 'RANKZERO_LOCK_SERVERS')
    return `${server}: ${got.message}${remedy === '' ? '' : `; ${remedy}`}`
  }
}

/** The token, or that there is none, is what is wrong. */
const isUnknown = ({ status, text }: Answer): boolean =>
  status === 401 || /user name is empty|auth.*revision|revision.*auth/.test(text)

const rangeOf = (name: string): Body => ({ requestRange: { key: keyOf(name) } })

const isAt = (name: string, revision: string): Body =>
  ({ key: keyOf(name), target: 'MOD', result: 'EQUAL', mod_revision: revision })

function entriesOf(got: Body): (Entry | null)[] {
  const responses = (got['responses'] ?? []) as { response_range?: { kvs?: Record<string, string>[] } }[]
  return responses.map(({ response_range: range }) => {
    const [kv] = range?.kvs ?? []
    if (kv === undefined) return null
    const revision = kv['mod_revision'] ?? '0'
    try {
      const { mark, ...holder } = JSON.parse(Buffer.from(kv['value'] ?? '', 'base64').toString()) as
        Holder & { mark: string }
      return { holder, mark, revision }
    } catch {
      return { holder: NOBODY, mark: '', revision } // Somebody wrote it by hand, to keep the key from us all.
    }
  })
}
