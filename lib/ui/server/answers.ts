import { createHash, randomUUID } from 'node:crypto'
import { createReadStream, readFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { gzipSync } from 'node:zlib'
import { withBucketUrls } from '../../base/bucket-dir.ts'
import { endsWithin } from '../../base/clock.ts'
import { isUnavailable, messageOf } from '../../base/errors.ts'
import { ownFile } from '../../base/package.ts'
import { NotFetched } from '../../ledger/fetcher.ts'
import { sourceOf, type Source } from '../../ledger/source.ts'
import { ArtifactData } from '../artifacts/data.ts'
import type { ArtifactsAsked } from '../artifacts/types.ts'
import { BYTES, PAGE } from './asset.ts'
import { cookieFor, cookieTokens } from './cookies.ts'
import { routeOf } from '../model/core-base-path.ts'
import { encodeMap, encodeSeries, type Sent } from '../model/core-frame.ts'
import { whyNot, writeAccess, type Permission, type Rules } from '../model/core-guard.ts'
import type { Access, RunManager } from '../model/core-manage.ts'
import { DEFAULT_FIELDS, FIELDS, newColumns } from '../model/core-series.ts'
import { withSmooth } from '../model/core-smoothing.ts'
import { UI_FETCH_MS } from '../limits.ts'
import { listRoute } from './list-routes.ts'
import { mediaRoute } from './media-route.ts'
import { answerWrite, checkRemoval } from './manage.ts'
import { numberOf } from '../model/parameters.ts'
import { refreshed } from './refreshed.ts'
import { RunData } from './run-data.ts'
import type { RunSource } from './run-index.ts'
import { permissionOf, type Tokens } from './tokens.ts'
import type { CountsAsked, LinesAsked, SeriesAsked } from '../types.ts'
import type { UserState } from './user-state.ts'
import { ViewStore } from './view-store.ts'

const FILES: Record<string, { file: string; type: string }> = {
  '/page.js': { file: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/page.css': { file: 'page.css', type: 'text/css; charset=utf-8' },
}
const POLICY = [
  ...['default-src', 'base-uri', 'form-action'].map((what) => `${what} 'none'`),
  ...['style', 'connect', 'media', 'frame'].map((what) => `${what}-src 'self'`),
  "img-src data: blob: 'self'",
  "script-src 'self'",
].join('; ')
const HEADERS = {
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
}
/**
 * What a run has logged may hold scripts. It loads nothing and is of no site, so that it reaches neither the
 * page nor what this server knows. Only pages run theirs, since charts that one can move need them.
 */
const ASSET_POLICY =
  "default-src 'none'; style-src 'unsafe-inline'; img-src data: blob:; font-src data:; sandbox"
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
  /** `--base-path`, as typed. */
  basePath?: string
  /** For a notebook: any site may frame the server, and its tokens end with it. Needs `manager: null`. */
  isEmbedded?: boolean
}

/** What the page gets for its requests. */
export class Answers {
  basePath = '/'
  readonly #data: RunData
  readonly #source: Source
  readonly #artifacts: ArtifactData
  readonly #rules: Rules
  readonly #tokens: Tokens
  readonly #isEmbedded: boolean
  readonly #views: ViewStore
  readonly #id = randomUUID()
  readonly #manager: RunManager | null

  constructor(options: ServeOptions, user: UserState, tokens: Tokens) {
    const { host, allowed, hasToken, source, manager, isEmbedded = false } = options
    this.#data = new RunData(source)
    this.#source = sourceOf(source.dir)
    this.#artifacts = new ArtifactData(source)
    this.#tokens = tokens
    this.#isEmbedded = isEmbedded
    this.#views = new ViewStore(user, source.dir)
    this.#manager = manager
    const hosts = ['localhost', '127.0.0.1', '[::1]', host, ...allowed]
    this.#rules = { hasToken, hosts, isReadOnly: manager === null }
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response)
    } catch (error) {
      // A run that was removed, or that is damaged, is no reason to end.
      this.#say(request, response, 500, withBucketUrls(messageOf(error)))
    }
  }

  close(): void {
    this.#data.close()
    this.#artifacts.close()
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', headers } = request
    // A proxy that strips a prefix without its slash sends two, which would start a host name.
    const url = new URL((request.url ?? '/').replace(/^\/+/, '/'), 'http://localhost')
    url.pathname = routeOf(url.pathname, this.basePath)
    const given = url.searchParams.get('token')
    const header = (name: string): string => String(headers[name] ?? '')
    const permission = permissionOf(given === null ? cookieTokens(headers) : [given], this.#tokens)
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
        permission,
      },
      this.#rules,
    )
    if (refusal !== null) return this.#say(request, response, refusal.status, refusal.why)
    if (given !== null && url.pathname === '/') {
      const isThirdParty =
        this.#isEmbedded && header('sec-fetch-site') === 'cross-site' && header('sec-fetch-dest') === 'iframe'
      const cookie = permission !== 'none' && {
        'set-cookie': cookieFor(given, isThirdParty),
      }
      // Only the query changes: the browser alone knows whether its path ends in a slash. See index.html.
      return void response.writeHead(303, { ...this.#headers(), ...cookie, location: '?opened' }).end()
    }
    if (url.pathname === '/') return this.#page(request, response)
    const file = FILES[url.pathname]
    if (file !== undefined) {
      return this.#send(request, response, file.type, readFileSync(ownFile(`dist/ui/${file.file}`)))
    }
    // Only /api/ needs the token, so no other path may depend on which runs exist.
    if (!url.pathname.startsWith('/api/')) return this.#say(request, response, 404, 'not found')
    this.#source.refresh()
    await refreshed(this.#source)
    for (;;) {
      try {
        return await this.#api(url, request, response, permission)
      } catch (error) {
        if (!(error instanceof NotFetched) || method === 'POST') throw error
        if (!(await endsWithin(UI_FETCH_MS, error.fetched))) throw error
      }
    }
  }

  #page(request: IncomingMessage, response: ServerResponse): void {
    const html = readFileSync(ownFile('dist/ui/index.html'))
    const [, script = ''] = /<script>([^]*?)<\/script>/.exec(html.toString()) ?? []
    const policy = `${POLICY} 'sha256-${createHash('sha256').update(script).digest('base64')}'`
    this.#send(request, response, PAGE, html, policy)
  }

  async #api(
    url: URL,
    request: IncomingMessage,
    response: ServerResponse,
    permission: Permission,
  ): Promise<void> {
    const { pathname, searchParams: asked } = url
    const { json, binary } = this.#senders(request, response)
    const write = writeAccess(permission, this.#rules)
    const manager = write === 'allowed' ? this.#manager : null
    // A link is made to be shared, so it never passes on the right to write.
    if (pathname === '/api/link') return json({ token: this.#rules.hasToken ? this.#tokens.read : '' })
    let answer = await this.#views.answer(url, request, write === 'allowed')
    if (request.method === 'POST' && manager !== null) {
      answer ??= await answerWrite(pathname, request, { data: this.#data, manager })
    }
    if (answer !== null) {
      return 'json' in answer ? json(answer.json) : this.#say(request, response, answer.status, answer.why)
    }
    if (pathname === '/api/access') return json({ write } satisfies Access)
    const list = await listRoute(this.#data.index, pathname, asked, this.#id)
    if (list !== null) return json(list)
    if (pathname === '/api/series') return binary(await this.#series(asked))
    if (pathname === '/api/media') return json(await mediaRoute(this.#data, asked))
    if (pathname === '/api/artifacts') return json(await this.#artifacts.answer(artifactsAsked(asked)))
    if (pathname === '/api/artifact-file') return this.#artifactFile(request, response, asked)
    return this.#ofRun(url, request, response, manager)
  }

  async #ofRun(
    { pathname, searchParams: asked }: URL,
    request: IncomingMessage,
    response: ServerResponse,
    manager: RunManager | null,
  ): Promise<void> {
    const { json, binary } = this.#senders(request, response)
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
      case '/api/step': {
        const step = Math.max(0, Math.floor(numberOf(asked, 'step', 0)))
        const since = Math.max(0, Math.floor(numberOf(asked, 'since', step)))
        return json(await this.#data.rankValues(run, asked.get('metric') ?? '', step, since))
      }
      case '/api/abandoned': {
        const { series, isPart } = await this.#data.abandoned(run, seriesAsked(asked))
        return binary(encodeSeries(series, isPart))
      }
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
    const answers = await Promise.all(
      runs.map((run) =>
        this.#data.series(run, wanted).catch((error: unknown) => {
          // An outage of the bucket is not about one run, and the page asks again.
          if (error instanceof NotFetched || isUnavailable(error)) throw error
          const empty = {
            run: run.id,
            length: 0,
            width: 1,
            columns: newColumns(0),
            isUnreadable: true as const,
          }
          return { series: wanted.metrics.map((metric): Sent => ({ ...empty, metric })), isPart: false }
        }),
      ),
    )
    const series = answers.flatMap((one) => one.series)
    const fields = asked.getAll('field')
    const sent = fields.length === 0 ? DEFAULT_FIELDS : FIELDS.filter((field) => fields.includes(field))
    const factor = Math.min(0.999, numberOf(asked, 'smooth', 0))
    return encodeSeries(
      factor > 0 ? withSmooth(series, factor) : series,
      answers.some(({ isPart }) => isPart),
      sent,
    )
  }

  async #artifactFile(
    request: IncomingMessage,
    response: ServerResponse,
    asked: URLSearchParams,
  ): Promise<void> {
    const path = asked.get('path') ?? ''
    const file = await this.#artifacts.file(asked.get('version') ?? '', path)
    if ('problem' in file) return this.#say(request, response, 404, file.problem)
    const { size, pieces } = file
    try {
      // Until the first piece has been read, a failure can still be explained.
      const first = await pieces.next()
      const name = encodeURIComponent(path.split('/').at(-1) ?? '')
      response.writeHead(200, {
        ...this.#headers(ASSET_POLICY),
        'content-type': BYTES,
        'content-length': size,
        'content-disposition': `attachment; filename*=UTF-8''${name}`,
      })
      if (request.method === 'HEAD' || first.done === true) return void response.end()
      response.write(first.value)
      await pipeline(pieces, response)
    } finally {
      await pieces.return(undefined)
    }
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
      ...this.#headers(asset.type === PAGE ? PAGE_POLICY : ASSET_POLICY),
      'content-type': asset.type,
      'content-length': isPart ? end + 1 - start : asset.size,
      'accept-ranges': 'bytes',
      ...(isPart ? { 'content-range': `bytes ${start}-${end}/${asset.size}` } : {}),
      'cache-control': 'private, max-age=3600',
      ...(asset.type === BYTES ? { 'content-disposition': `attachment; filename*=UTF-8''${name}` } : {}),
    })
    await pipeline(createReadStream(asset.path, isPart ? { start, end } : {}), response)
  }

  #senders(
    request: IncomingMessage,
    response: ServerResponse,
  ): { json: (value: unknown) => void; binary: (bytes: Uint8Array) => void } {
    return {
      json: (value) => this.#send(request, response, 'application/json', Buffer.from(JSON.stringify(value))),
      binary: (bytes) => this.#send(request, response, 'application/octet-stream', bytes),
    }
  }

  #headers(policy = POLICY): Record<string, string> {
    const frames = this.#isEmbedded ? '' : "; frame-ancestors 'self'"
    return { ...HEADERS, 'content-security-policy': policy + frames }
  }

  #say(request: IncomingMessage, response: ServerResponse, status: number, text: string): void {
    if (response.headersSent) return void response.destroy()
    response
      .writeHead(status, { ...this.#headers(), 'content-type': 'text/plain; charset=utf-8' })
      .end(request.method === 'HEAD' ? '' : `${text}\n`)
  }

  #send(
    request: IncomingMessage,
    response: ServerResponse,
    type: string,
    bytes: Uint8Array,
    policy = POLICY,
  ): void {
    const isZipped = bytes.length >= ZIPPED_MIN && /\bgzip\b/.test(String(request.headers['accept-encoding']))
    const body = isZipped ? gzipSync(bytes, { level: 1 }) : bytes
    response
      .writeHead(200, {
        ...this.#headers(policy),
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
    x: asked.get('x') ?? undefined,
    logX: (['step', 'time'] as const).find((one) => one === asked.get('logX')),
    xMin: numberOf(asked, 'xMin', 0),
    rank: orNull(asked, 'rank'),
    from: numberOf(asked, 'from', 0),
    to: numberOf(asked, 'to', Infinity),
    most: Math.min(4096, Math.max(16, numberOf(asked, 'most', 600))),
  }
}

function artifactsAsked(asked: URLSearchParams): ArtifactsAsked {
  return {
    show: (['name', 'version', 'run'] as const).find((one) => one === asked.get('show')) ?? 'overview',
    of: asked.get('of') ?? '',
    filter: asked.get('filter') ?? '',
    page: numberOf(asked, 'page', 0),
    sort: asked.get('sort') ?? '',
    all: asked.get('all') === 'true',
  }
}

function countsAsked(asked: URLSearchParams): CountsAsked {
  return {
    type: asked.get('type') === 'confusion' ? 'confusion' : 'histogram',
    name: asked.get('name') ?? '',
    since: numberOf(asked, 'since', 0),
    from: numberOf(asked, 'from', 0),
    to: numberOf(asked, 'to', Infinity),
  }
}

function linesAsked(asked: URLSearchParams): LinesAsked {
  return {
    text: asked.get('text') ?? '',
    rank: orNull(asked, 'rank'),
    first: orNull(asked, 'first'),
    step: orNull(asked, 'step'),
    around: orNull(asked, 'around'),
    tail: orNull(asked, 'tail'),
    role: asked.get('role') ?? '',
    most: Math.min(1000, Math.max(1, numberOf(asked, 'most', 200))),
  }
}

function orNull(asked: URLSearchParams, name: string): number | null {
  const number = numberOf(asked, name, NaN)
  return Number.isNaN(number) ? null : number
}
