import { createHash, randomUUID, timingSafeEqual } from 'node:crypto'
import { createReadStream, readFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { gzipSync } from 'node:zlib'
import { messageOf } from '../../base/errors.ts'
import { ownFile } from '../../base/package.ts'
import { ArtifactData } from '../artifacts/data.ts'
import type { ArtifactsAsked } from '../artifacts/types.ts'
import { BYTES, PAGE } from './asset.ts'
import { encodeMap, encodeSeries } from '../model/core-frame.ts'
import { whyNot, type Rules } from '../model/core-guard.ts'
import type { Access, RunManager } from '../model/core-manage.ts'
import { DEFAULT_FIELDS, FIELDS } from '../model/core-series.ts'
import { LAYOUT_BYTES_MAX } from '../limits.ts'
import { listRoute } from './list-routes.ts'
import { mediaRoute } from './media-route.ts'
import { answerWrite, checkRemoval, readBody } from './manage.ts'
import { numberOf } from '../model/parameters.ts'
import { RunData } from './run-data.ts'
import type { RunSource } from './run-index.ts'
import type { CountsAsked, LinesAsked, SeriesAsked } from '../types.ts'
import type { UserState } from './user-state.ts'

const FILES: Record<string, { file: string; type: string }> = {
  '/': { file: 'index.html', type: 'text/html; charset=utf-8' },
  '/page.js': { file: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/page.css': { file: 'page.css', type: 'text/css; charset=utf-8' },
}
const HEADERS = {
  'content-security-policy': [
    ...['default-src', 'base-uri', 'form-action'].map((what) => `${what} 'none'`),
    ...['script', 'style', 'connect', 'media', 'frame'].map((what) => `${what}-src 'self'`),
    "img-src data: blob: 'self'",
    "frame-ancestors 'self'",
  ].join('; '),
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
}
/**
 * What a run has logged may hold scripts. It loads nothing and is of no site, so that it reaches neither the
 * page nor what this server knows. Only pages run theirs, since charts that one can move need them.
 */
const ASSET_POLICY = [
  "default-src 'none'; style-src 'unsafe-inline'; img-src data: blob:; font-src data:",
  "frame-ancestors 'self'; sandbox",
].join('; ')
const PAGE_POLICY = `${ASSET_POLICY} allow-scripts; script-src 'unsafe-inline' 'unsafe-eval'`
const ZIPPED_MIN = 1024

export interface ServeOptions {
  source: RunSource
  host: string
  port: number
  hasToken: boolean
  /** Further names that a browser may call us by, without a token. */
  allowed: readonly string[]
  /** Null: `--read-only`. */
  manager: RunManager | null
}

/** What the page gets for its requests. */
export class Answers {
  port = 0
  readonly #data: RunData
  readonly #artifacts: ArtifactData
  readonly #rules: Rules
  readonly #token: string
  readonly #user: UserState
  readonly #id = randomUUID()
  readonly #manager: RunManager | null

  constructor({ host, allowed, hasToken, source, manager }: ServeOptions, user: UserState) {
    this.#data = new RunData(source)
    this.#artifacts = new ArtifactData(source)
    this.#token = user.token
    this.#user = user
    this.#manager = manager
    const hosts = ['localhost', '127.0.0.1', '[::1]', host, ...allowed]
    this.#rules = { hasToken, hosts, isReadOnly: manager === null }
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response)
    } catch (error) {
      // A run that was removed, or that is damaged, is no reason to end.
      this.#say(request, response, 500, messageOf(error))
    }
  }

  close(): void {
    this.#data.close()
    this.#artifacts.close()
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', headers } = request
    const url = new URL(request.url ?? '/', 'http://localhost')
    const given = url.searchParams.get('token')
    const header = (name: string): string => String(headers[name] ?? '')
    const isKnown = this.#isToken(given ?? this.#cookie(headers.cookie))
    const refusal = whyNot(
      {
        method,
        path: url.pathname,
        host: header('host'),
        site: header('sec-fetch-site'),
        mode: header('sec-fetch-mode'),
        origin: header('origin'),
        forwardedHost: header('x-forwarded-host'),
        type: header('content-type'),
        isKnown,
      },
      this.#rules,
    )
    if (refusal !== null) return this.#say(request, response, refusal.status, refusal.why)
    if (given !== null && url.pathname === '/') {
      // The browser keeps what is behind the # of the link. Without a path, the cookie is of this prefix.
      const cookie = `${this.#cookieName}=${given}; HttpOnly; SameSite=Strict`
      const known = this.#isToken(given) ? { 'set-cookie': cookie } : {}
      return void response.writeHead(303, { ...HEADERS, ...known, location: './' }).end()
    }
    const file = FILES[url.pathname]
    if (file !== undefined) {
      return this.#send(request, response, file.type, readFileSync(ownFile(`dist/ui/${file.file}`)))
    }
    // Only /api/ needs the token, so no other path may depend on which runs exist.
    if (!url.pathname.startsWith('/api/')) return this.#say(request, response, 404, 'not found')
    await this.#api(url, request, response, isKnown)
  }

  async #api(url: URL, request: IncomingMessage, response: ServerResponse, isKnown: boolean): Promise<void> {
    const { pathname, searchParams: asked } = url
    const json = (value: unknown): void =>
      this.#send(request, response, 'application/json', Buffer.from(JSON.stringify(value)))
    const binary = (bytes: Uint8Array): void =>
      this.#send(request, response, 'application/octet-stream', bytes)
    const manager = this.#manager
    if (pathname === '/api/set-layout') {
      const body = await readBody(request, LAYOUT_BYTES_MAX)
      if (body === null) {
        return this.#say(request, response, 413, `the layout exceeds ${LAYOUT_BYTES_MAX} bytes`)
      }
      const why = this.#user.changeLayout(body)
      return why === null ? json({}) : this.#say(request, response, 400, why)
    }
    if (pathname === '/api/layout') {
      return json({ layout: isKnown && manager !== null ? this.#user.layout() : null })
    }
    // Under --no-token, a link needs no token and must not pass on the right to write.
    if (pathname === '/api/link') return json({ token: this.#rules.hasToken ? this.#token : '' })
    if (request.method === 'POST' && manager !== null) {
      const answer = await answerWrite(pathname, request, { data: this.#data, manager })
      return 'json' in answer ? json(answer.json) : this.#say(request, response, answer.status, answer.why)
    }
    if (pathname === '/api/access') {
      const write = manager === null ? 'read-only' : isKnown ? 'allowed' : 'needs-token'
      return json({ write } satisfies Access)
    }
    const list = await listRoute(this.#data.index, pathname, asked, this.#id)
    if (list !== null) return json(list)
    if (pathname === '/api/series') return binary(await this.#series(asked))
    if (pathname === '/api/media') return json(await mediaRoute(this.#data, asked))
    if (pathname === '/api/artifacts') return json(await this.#artifacts.answer(artifactsAsked(asked)))
    const id = asked.get('run') ?? ''
    const run = this.#data.find(id)
    if (run === undefined) return this.#say(request, response, 404, `run ${id} not found`)
    switch (pathname) {
      case '/api/status':
        return json(await this.#data.status(run, undefined, asked.get('brief') === '1'))
      case '/api/removal':
        return json(checkRemoval(manager, id))
      case '/api/console':
        return json(await this.#data.lines(run, linesAsked(asked)))
      case '/api/counts':
        return json(await this.#data.counts(run, countsAsked(asked)))
      case '/api/ranks': {
        const [metric, basis] = [asked.get('metric') ?? '', asked.get('basis')]
        return binary(
          encodeMap(await this.#data.map(run, metric, BASES.find((one) => one === basis) ?? 'value')),
        )
      }
      case '/api/asset':
        return await this.#asset(request, response, run, asked.get('sha256') ?? '')
      default:
        return this.#say(request, response, 404, 'not found')
    }
  }

  /** Of several runs: those that are there. */
  async #series(asked: URLSearchParams): Promise<Uint8Array> {
    const runs = this.#data.findAll(asked.getAll('run'))
    const wanted = seriesAsked(asked)
    const answers = await Promise.all(runs.map((run) => this.#data.series(run, wanted)))
    const series = answers.flatMap((one) => one.series)
    const fields = asked.getAll('field')
    const sent = fields.length === 0 ? DEFAULT_FIELDS : FIELDS.filter((field) => fields.includes(field))
    return encodeSeries(
      series,
      answers.some(({ isPart }) => isPart),
      sent,
    )
  }

  /** Pictures, sounds and pages are shown; all else is only given as a file. */
  async #asset(
    request: IncomingMessage,
    response: ServerResponse,
    run: { id: string; dir: string },
    sha256: string,
  ): Promise<void> {
    const asset = await this.#data.asset(run, sha256)
    if (asset === null) return this.#say(request, response, 404, 'asset not found on this machine')
    const name = encodeURIComponent(asset.name.split('/').at(-1)!)
    // Who listens to a sound goes back and forth in it.
    const [, from = '', to = ''] = /^bytes=(\d+)-(\d*)$/.exec(request.headers.range ?? '') ?? []
    const start = Math.min(Number(from), asset.size)
    const end = Math.min(to === '' ? Infinity : Number(to), asset.size - 1)
    const isPart = from !== '' && start <= end
    response.writeHead(isPart ? 206 : 200, {
      ...HEADERS,
      'content-security-policy': asset.type === PAGE ? PAGE_POLICY : ASSET_POLICY,
      'content-type': asset.type,
      'content-length': isPart ? end + 1 - start : asset.size,
      'accept-ranges': 'bytes',
      ...(isPart ? { 'content-range': `bytes ${start}-${end}/${asset.size}` } : {}),
      'cache-control': 'private, max-age=3600',
      ...(asset.type === BYTES ? { 'content-disposition': `attachment; filename*=UTF-8''${name}` } : {}),
    })
    await pipeline(createReadStream(asset.path, isPart ? { start, end } : {}), response)
  }

  /** Cookies know no ports: each server of this host has its own name. */
  get #cookieName(): string {
    return `rankzero-${this.port}`
  }

  #cookie(text = ''): string | null {
    const found = text.split(/; */).find((one) => one.startsWith(`${this.#cookieName}=`))
    return found?.slice(this.#cookieName.length + 1) ?? null
  }

  #isToken(given: string | null): boolean {
    const digest = (text: string): Buffer => createHash('sha256').update(text).digest()
    return this.#token !== '' && given !== null && timingSafeEqual(digest(given), digest(this.#token))
  }

  #say(request: IncomingMessage, response: ServerResponse, status: number, text: string): void {
    if (response.headersSent) return void response.destroy()
    response
      .writeHead(status, { ...HEADERS, 'content-type': 'text/plain; charset=utf-8' })
      .end(request.method === 'HEAD' ? '' : `${text}\n`)
  }

  #send(request: IncomingMessage, response: ServerResponse, type: string, bytes: Uint8Array): void {
    const isZipped = bytes.length >= ZIPPED_MIN && /\bgzip\b/.test(String(request.headers['accept-encoding']))
    const body = isZipped ? gzipSync(bytes, { level: 1 }) : bytes
    response
      .writeHead(200, {
        ...HEADERS,
        'content-type': type,
        'content-length': body.length,
        ...(isZipped ? { 'content-encoding': 'gzip' } : {}),
      })
      .end(request.method === 'HEAD' ? undefined : body)
  }
}

const BASES = ['value', 'ratio', 'late'] as const

function seriesAsked(asked: URLSearchParams): SeriesAsked {
  return {
    metrics: asked.getAll('metric'),
    rank: orNull(asked, 'rank'),
    from: numberOf(asked, 'from', 0),
    to: numberOf(asked, 'to', Infinity),
    most: Math.min(4096, Math.max(16, numberOf(asked, 'most', 600))),
    smoothing: Math.min(0.999, Math.max(0, numberOf(asked, 'smooth', 0))),
  }
}

function artifactsAsked(asked: URLSearchParams): ArtifactsAsked {
  return {
    show: (['name', 'version', 'run'] as const).find((one) => one === asked.get('show')) ?? 'overview',
    of: asked.get('of') ?? '',
    filter: asked.get('filter') ?? '',
    page: numberOf(asked, 'page', 0),
  }
}

function countsAsked(asked: URLSearchParams): CountsAsked {
  return {
    type: asked.get('type') === 'confusion' ? 'confusion' : 'histogram',
    name: asked.get('name') ?? '',
    since: numberOf(asked, 'since', 0),
  }
}

function linesAsked(asked: URLSearchParams): LinesAsked {
  return {
    text: asked.get('text') ?? '',
    rank: orNull(asked, 'rank'),
    first: orNull(asked, 'first'),
    step: orNull(asked, 'step'),
    most: Math.min(1000, Math.max(1, numberOf(asked, 'most', 200))),
  }
}

function orNull(asked: URLSearchParams, name: string): number | null {
  const number = numberOf(asked, name, NaN)
  return Number.isNaN(number) ? null : number
}
