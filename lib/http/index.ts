/**
 * Room http: the one client that calls servers, for every backend and the central configuration.
 *
 * In: a server, what may not be repeated, requests. Out: an answer or a failure, never an exception; counts
 * and a log of the calls.
 * Invariants: every call ends, whatever is in the way, an upload when nothing of it moves; the proxy is the
 * one that `requests` and curl would take; no secret is in an answer's `text`, a message or the log.
 * It does not decide when to call again: a backend says what an answer means (backend/core-outcome.ts), and
 * backend/core-retry.ts when its turn is.
 */
import { gzip } from 'node:zlib'
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import type { Dispatcher } from 'undici'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import {
  HTTP_ANSWER_BYTES_MAX, HTTP_ANSWER_MS, HTTP_CALL_MS, HTTP_CONNECT_MS, HTTP_FAILING_MAX,
  HTTP_ISSUER_AGAIN_MS, HTTP_RATE_MIN, HTTP_REDIRECTS_MAX, HTTP_SKEW_MS, HTTP_UNSENT_BYTES_MAX,
} from './limits.ts'
import {
  CLOSED, isAnswer, isProxyRefusal, isUntrusted, movedRoot, skewOf, skewText, type Answer, type Failure,
} from './core-answer.ts'
import { Calls, lineOf, pathOf } from './core-calls.ts'
import type { Gate } from './gate.ts'
import { Login, type LoginOptions } from './login.ts'
import { dispatcherFor, proxyFor } from './proxy.ts'
import type { RequestLog } from './request-log.ts'
import { tlsOf, type TlsFiles } from './tls.ts'
import { issuerOf, orEnd } from './way.ts'

const compress = promisify(gzip)

export interface ClientOptions extends LoginOptions {
  /** Its root, without a slash at its end. */
  server: string
  /** File or directory of CAs that are trusted too. */
  caBundle?: string | null
  /** TLS settings for this server alone. */
  tls?: TlsFiles
  /** Whether it follows a server that has moved on its host, as from `http:` to `https:`. */
  followsMoves?: true
  /** Null: nobody wants one. */
  log?: RequestLog | null
  /** Whether it is the key that is refused, where a status alone does not say so. */
  isDenied?: (answer: Answer) => boolean
  /** Null: it may call whenever it wants. */
  gate?: Gate | null
  /** Sends requests in place of this client, which still counts them, logs them and limits their time. */
  exchange?: (request: HttpRequest, signal: AbortSignal) => Promise<WholeAnswer | Failure>
  /** Proxies and CAs are named there; default: that of this process. */
  env?: NodeJS.ProcessEnv
}

/** Makes a client that knows already what holds for all of them: CAs, log. */
export type Connect = (options: ClientOptions) => HttpClient

export interface HttpRequest {
  method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** Behind the root of the server; ''. */
  path: string
  headers?: Readonly<Record<string, string>>
  /** Null: none. */
  body?: string | Uint8Array | null
  gzip?: boolean
  /** Instead of a body: bytes of a known number, as they come. */
  upload?: { length: number; chunks: () => AsyncIterable<Uint8Array> }
  /** Takes the body of a 2xx answer piece by piece, in place of `bytes`. The call lasts while pieces come. */
  download?: (piece: Buffer, headers: Answer['headers']) => void
  /** How much longer (ms) than usual the server may work before it answers. */
  patienceMs?: number
  /** Of the answer; more is left out, and the answer says so. */
  bytesMax?: number
  /** What it is called in counts and in the log, where its path is a secret. */
  name?: string
  /** Calls of one path that carry other bytes are other calls: an attempt is counted for each. */
  isBatch?: boolean
}

/** With its bytes as they came. */
export interface WholeAnswer extends Answer {
  bytes: Buffer
}

/** Bytes of the bodies on the wire. */
interface Traffic { sent: number; received: number }

/** How one call goes out. */
interface Way {
  undici: typeof import('undici')
  agent: Dispatcher
  traffic: Traffic
  signal: AbortSignal
  /** `moreMs`: beyond the time that a call has. */
  moved: (moreMs?: number) => void
}

/** How long (ms) the last of so many bytes may be on its way once it is written. */
const drainMs = (bytes: number): number => Math.min(bytes, HTTP_UNSENT_BYTES_MAX) / HTTP_RATE_MIN

/** One for each server. */
export class HttpClient {
  readonly calls = new Calls()
  /** How far the server's clock was ahead of ours (ms), at least, when last seen; null: never. */
  skewMs: number | null = null
  /** What is not as it should be, though calls go well; ''. */
  warning = ''
  readonly #options: ClientOptions
  /** Where requests go: the server, or where it has moved. */
  #root: string
  #agent: Dispatcher | null = null
  readonly #login: Login
  readonly #retired = new Set<Dispatcher>()
  /** How often in a row a call did not go well, by what makes it the same. */
  readonly #failing = new Map<string, number>()
  #issuer: { name: string | null; until: number } = { name: null, until: -Infinity }

  constructor(options: ClientOptions) {
    this.#options = options
    this.#root = options.server
    this.#login = new Login(options)
  }

  /** Its root. */
  get server(): string { return this.#options.server }

  /** Never throws. */
  async call(request: HttpRequest, signal: AbortSignal | null = null): Promise<WholeAnswer | Failure> {
    const { headers } = this.#login
    const got = await this.#callMoved(request, signal)
    if (this.#options.renew === undefined || !this.#isDenied(got)) return got
    const isRenewed = await this.#login.replace(headers) && signal?.aborted !== true
    const last = isRenewed ? await this.#callMoved(request, signal) : got
    return isAnswer(last) && this.#isDenied(last) ? { ...last, isRenewable: true } : last
  }

  async #callMoved(request: HttpRequest, signal: AbortSignal | null): Promise<WholeAnswer | Failure> {
    for (let hops = 0; ; hops++) {
      const from = this.#root
      const got = await this.#callOnce(request, signal)
      if (this.#options.followsMoves !== true) return got
      const moved = isAnswer(got) ? movedRoot(from, request.path, got) : null
      // A move may have been temporary.
      this.#useRoot(isAnswer(got) ? moved ?? this.#root : this.server)
      if (moved === null || hops === HTTP_REDIRECTS_MAX) return got
    }
  }

  #useRoot(root: string): void {
    if (root !== this.#root && this.#agent !== null) this.#retire(this.#agent)
    this.#root = root
  }

  #isDenied(got: Answer | Failure): boolean {
    return isAnswer(got) && ([401, 403].includes(got.status) || this.#options.isDenied?.(got) === true)
  }

  async #callOnce(request: HttpRequest, signal: AbortSignal | null): Promise<WholeAnswer | Failure> {
    const closed = this.#options.gate?.why() ?? ''
    if (closed !== '') return { code: CLOSED, message: closed }
    const traffic = { sent: 0, received: 0 }
    const [at, begun] = [wallMs(), monotonicMs()]
    const got = await this.#bounded(request, signal, traffic)
    this.#note(request, got, { at, ms: Math.round(monotonicMs() - begun), ...traffic })
    return got
  }

  close(): void {
    for (const agent of [this.#agent, ...this.#retired]) void agent?.destroy().catch(() => {})
    this.#agent = null
    this.#retired.clear()
  }

  #note(request: HttpRequest, got: Answer | Failure, spent: Traffic & { at: number; ms: number }): void {
    const denied = this.#isDenied(got)
    const call = {
      ...spent, call: `${request.method} ${request.name ?? pathOf(request.path)}`,
      attempt: this.#attempt(request, isAnswer(got) && !denied && isOver(got.status)),
      status: isAnswer(got) ? got.status : got.code || 'failed', denied,
      headers: Object.fromEntries(Object.entries(isAnswer(got) ? got.headers : {})
        .map(([name, value = '']) => [name, this.#redacted(value)])),
    }
    this.calls.add(call)
    this.#options.log?.(lineOf(call))
  }

  #attempt({ path, body, isBatch }: HttpRequest, isDone: boolean): number {
    const failing = this.#failing
    if (isDone && failing.size === 0) return 1
    const digest = isBatch === true ? createHash('sha256').update(body ?? '').digest('hex') : ''
    const mark = `${pathOf(path)} ${digest}`
    const before = failing.get(mark) ?? 0
    failing.delete(mark)
    if (isDone) return before + 1
    failing.set(mark, before + 1)
    if (failing.size > HTTP_FAILING_MAX) failing.delete(failing.keys().next().value!)
    return before + 1
  }

  /** Some servers and proxies repeat what they refuse; a URL may have the password of a proxy. */
  #redacted(text: string): string {
    const bare = text.replace(/\/\/[^/@\s]+@/g, '//(credentials)@')
    return this.#login.secrets.filter(([secret]) => secret !== '')
      .reduce((shown, [secret, instead]) => shown.replaceAll(secret, `(${instead})`), bare)
  }

  async #bounded(
    request: HttpRequest, signal: AbortSignal | null, traffic: Traffic,
  ): Promise<WholeAnswer | Failure> {
    const over = new AbortController()
    let [isLate, isOver] = [false, false]
    let ms = HTTP_CALL_MS
    const late = (): void => {
      isLate = true
      over.abort()
    }
    let timer = setTimeout(late, ms)
    const stop = (): void => { over.abort() }
    const ends = [signal, this.#options.gate?.signal]
    for (const end of ends) end?.addEventListener('abort', stop)
    let agent: Dispatcher | null = null
    try {
      if (signal?.aborted) stop()
      const moved = (moreMs = 0): void => {
        if (isOver) return
        clearTimeout(timer)
        ms = HTTP_CALL_MS + moreMs
        timer = setTimeout(late, ms)
      }
      const { exchange } = this.#options
      if (exchange !== undefined) {
        moved(request.patienceMs)
        return await orEnd(over.signal, exchange(request, over.signal))
      }
      // Loaded by who calls a server, not by every command.
      const undici = await import('undici')
      agent = this.#agent ??= this.#dispatcher(undici)
      const way = { undici, agent, traffic, signal: over.signal, moved }
      return await orEnd(over.signal, this.#exchange(request, way))
    } catch (error) {
      // The next connection reads the certificate files again, which may have been renewed.
      if ((over.signal.aborted || this.#options.tls?.cert) && agent !== null) this.#retire(agent)
      if (!isLate) return await this.#failure(error, signal)
      return { code: 'ETIMEDOUT', message: `no complete response within ${Math.round(ms / 1000)} s` }
    } finally {
      isOver = true
      clearTimeout(timer)
      for (const end of ends) end?.removeEventListener('abort', stop)
    }
  }

  #dispatcher(undici: Way['undici']): Dispatcher {
    const { caBundle, tls = {}, gate, env = process.env } = this.#options
    const server = this.#root
    // Loading the CAs takes some time.
    const needsTls = [server, proxyFor(server, env)?.uri ?? ''].some((url) => /^https:/i.test(url))
    const own = needsTls ? tlsOf(tls, caBundle, env) : {}
    const proxyTrust = needsTls && tls.cert ? tlsOf({ ca: tls.ca ?? null }, caBundle, env) : own
    return dispatcherFor(undici, server, env, {
      connect: { timeout: HTTP_CONNECT_MS }, headersTimeout: HTTP_ANSWER_MS, bodyTimeout: HTTP_ANSWER_MS,
    }, own, gate?.watch, proxyTrust)
  }

  async #failure(error: unknown, signal: AbortSignal | null): Promise<Failure> {
    const { cause, errors } = error as { cause?: unknown; errors?: unknown[] }
    const code = errnoOf(error) || errnoOf(cause)
    // Of a name with several addresses there is one error each, and the whole has no text.
    const message = this.#redacted(messageOf(error) || messageOf(errors?.at(-1) ?? code))
    if (!isUntrusted(code)) return { code, message }
    if (monotonicMs() > this.#issuer.until) {
      const name = await issuerOf(this.#root, this.#options.env ?? process.env, signal)
      this.#issuer = { name, until: monotonicMs() + HTTP_ISSUER_AGAIN_MS }
    }
    return { code, message, ...this.#issuer.name === null ? {} : { issuer: this.#issuer.name } }
  }

  /** A tunnel that a proxy never opens holds all calls that come after it: they get another. */
  #retire(agent: Dispatcher): void {
    if (this.#agent !== agent) return
    this.#agent = null
    this.#retired.add(agent)
    setTimeout(() => {
      this.#retired.delete(agent)
      void agent.destroy().catch(() => {})
    }, HTTP_CALL_MS).unref()
  }

  async #exchange(request: HttpRequest, way: Way): Promise<WholeAnswer> {
    const { undici, agent, traffic, signal } = way
    const [server, always] = [this.#root, this.#login.headers]
    const { method, path, upload, download, patienceMs = 0, bytesMax = HTTP_ANSWER_BYTES_MAX } = request
    const headers: Record<string, string> = { 'user-agent': 'rankzero', ...always, ...request.headers }
    let body: string | Uint8Array | Readable | null = request.body ?? null
    const bodyTimeout = HTTP_ANSWER_MS + patienceMs
    let headersTimeout = bodyTimeout
    if (patienceMs > 0) way.moved(patienceMs)
    if (body !== null && request.gzip === true) {
      body = await compress(body)
      headers['content-encoding'] = 'gzip'
    }
    if (body !== null) traffic.sent = Buffer.byteLength(body)
    if (upload !== undefined) {
      headers['content-length'] = `${upload.length}`
      headersTimeout += drainMs(upload.length)
      const lastMs = drainMs(upload.length) + patienceMs
      body = Readable.from(counted(upload.chunks(), way, lastMs), { objectMode: false })
    }
    const from = wallMs()
    // Again: the machine may have slept since the call began.
    this.#mustBeOpen()
    const answer = await undici.request(`${server}${path}`, {
      method, headers, body, signal, dispatcher: agent, headersTimeout, bodyTimeout,
    })
    const told = flat(answer.headers)
    this.#compareClocks(skewOf(told, from, wallMs()))
    const isDownload = download !== undefined && answer.statusCode < 300
    const bytes = isDownload ? await passOn(answer.body, (piece) => download(piece, told), way)
      : await firstOf(answer.body, bytesMax, traffic)
    const raw = bytes.toString()
    const { env = process.env } = this.#options
    if (isProxyRefusal(answer.statusCode, told) && proxyFor(server, env) !== null)
      throw new Error(`Proxy response (${answer.statusCode}) to a plain HTTP request`)
    return {
      status: answer.statusCode, headers: told, body: this.#withRedactedWords(objectOf(raw)), bytes,
      text: this.#redacted(raw), ...!isDownload && traffic.received > bytesMax && { isCut: true },
    }
  }

  #withRedactedWords(body: Answer['body']): Answer['body'] {
    const words = ['message', 'msg', 'error'].filter((name) => typeof body?.[name] === 'string')
    if (body === null || words.length === 0) return body
    return { ...body, ...Object.fromEntries(words.map((name) => [name, this.#redacted(String(body[name]))])) }
  }

  #mustBeOpen(): void {
    const closed = this.#options.gate?.why() ?? ''
    if (closed !== '') throw Object.assign(new Error(closed), { code: CLOSED })
  }

  /** One that wanders is told of once, and no more when it is nearly right. */
  #compareClocks(skewMs: number | null): void {
    if (skewMs === null) return
    this.skewMs = skewMs
    if (Math.abs(skewMs) >= HTTP_SKEW_MS) this.warning ||= skewText(skewMs)
    else if (Math.abs(skewMs) < HTTP_SKEW_MS / 2) this.warning = ''
  }
}

const flat = (headers: Record<string, string | string[] | undefined>): Answer['headers'] =>
  Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, [value ?? ''].flat()[0] ?? '']))

/** No later try of the same call says anything else. */
const isOver = (status: number): boolean =>
  status < 300 || (status >= 400 && status < 500 && ![402, 407, 408, 425, 429].includes(status))

/** A call whose body still goes out is not late. */
async function* counted(
  parts: AsyncIterable<Uint8Array>, { traffic, moved }: Way, lastMs: number,
): AsyncGenerator<Uint8Array> {
  for await (const part of parts) {
    yield part
    traffic.sent += part.length
    moved()
  }
  moved(lastMs)
}

/** Gives the body to `take`, and keeps nothing of it. */
async function passOn(body: AsyncIterable<Buffer>, take: (piece: Buffer) => void, way: Way): Promise<Buffer> {
  for await (const piece of body) {
    way.signal.throwIfAborted()
    way.traffic.received += piece.length
    take(piece)
    way.moved()
  }
  return Buffer.alloc(0)
}

/** The first `bytesMax` bytes; what comes beyond is read and forgotten, so that the connection is free. */
async function firstOf(body: AsyncIterable<Buffer>, bytesMax: number, traffic: Traffic): Promise<Buffer> {
  const parts: Buffer[] = []
  for await (const part of body) {
    const left = Math.max(0, bytesMax - traffic.received)
    traffic.received += part.length
    if (left > 0) parts.push(part.subarray(0, left))
  }
  return Buffer.concat(parts)
}

function objectOf(text: string): Answer['body'] {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? value as Record<string, unknown> : null
  } catch {
    return null // Some answers are empty, and proxies send pages.
  }
}
