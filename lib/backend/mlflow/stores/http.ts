/** Uploads over HTTP: through an MLflow server, or past it with presigned URLs. */
import { basename, dirname } from 'node:path/posix'
import { isAnswer } from '../../../http/core-answer.ts'
import type { HttpRequest } from '../../../http/index.ts'
import { bodyOf, listOf, objectOf, type Json } from '../../core-json.ts'
import type { Outcome } from '../../port.ts'
import { post } from '../core-requests.ts'
import type { MlflowRun } from '../run.ts'
import type { Transport } from '../transport.ts'
import { ARTIFACT_SERVICE, encodedPath, patienceFor, type HttpRoot } from './core-roots.ts'
import { STORE_PART_BYTES, STORE_PARTS_MAX, STORE_PUT_BYTES_MAX, STORE_URLS_BYTES_MAX } from './limits.ts'
import type { Holder, Source, Transfer } from './port.ts'

type Tried = Awaited<ReturnType<MlflowRun['send']>>

export interface Connections {
  /** To a server that an artifact root names, with the login that MLflow's client would send there. */
  loggedIn: (server: string) => Transport
  /** Without any login, for presigned URLs. */
  anonymous: (server: string) => Transport
}

export class HttpStore {
  private readonly run: MlflowRun
  private readonly connections: Connections
  private readonly clients = new Map<string, Transport>()
  /** The servers that were started with --artifacts-presigned-only. */
  private readonly presignedOnly = new Map<string, boolean>()

  constructor(run: MlflowRun, connections: Connections) {
    this.run = run
    this.connections = connections
  }

  async put(root: HttpRoot, transfer: Transfer): Promise<Outcome> {
    const { path, source, signal } = transfer
    // A server that refuses a large body may close the connection before its reason arrives.
    if (source.length > STORE_PART_BYTES) await this.askPolicy(root, signal)
    if (this.presignedOnly.get(root.server) === true) return this.putInParts(root, transfer)
    const request = putOf(`${root.path}/${encodedPath(path)}`, source)
    const { got, outcome } = await this.send(root, request, transfer)
    if (bodyOf(got)['artifacts_presigned_only'] === true) this.presignedOnly.set(root.server, true)
    else if (!isAnswer(got) && /^(EPIPE|ECONNRESET)$/.test(got.code)) await this.askPolicy(root, signal)
    return this.presignedOnly.get(root.server) === true ? this.putInParts(root, transfer) : outcome
  }

  /** Asks the tracking server for a URL in the bucket of a root that it does not proxy. Stores nothing. */
  presign({ id }: Holder, path: string, signal: AbortSignal | null): Promise<Tried> {
    const call = 'artifacts/presigned-upload-url'
    return this.run.send(post(call, { run_id: id, path }), call, signal)
  }

  /** Null: the tracking server gives no URL for this file. */
  async putPresigned(transfer: Transfer): Promise<Outcome | null> {
    const { holder, path, source, signal } = transfer
    if (source.length > STORE_PUT_BYTES_MAX) return null
    const { got, outcome } = await this.presign(holder, path, signal)
    if (!isAnswer(got) || [429, 502, 503, 504].includes(got.status)) return outcome
    const { presigned_url: url, headers } = bodyOf(got)
    if (typeof url !== 'string') return null
    return keptPending((await this.sendTo({ url, headers }, source, transfer)).outcome)
  }

  close(): void {
    for (const client of this.clients.values()) client.close()
  }

  private async askPolicy(root: HttpRoot, signal: AbortSignal | null): Promise<void> {
    if (this.presignedOnly.has(root.server) || !root.path.startsWith(ARTIFACT_SERVICE)) return
    const request = { method: 'GET', path: '/api/3.0/mlflow/server-info' } as const
    const { got } = await this.run.send(request, 'server-info', signal, this.clientOf(root))
    if (!isAnswer(got) || got.status >= 500) return
    this.presignedOnly.set(root.server, bodyOf(got)['artifacts_presigned_only'] === true)
  }

  private async putInParts(root: HttpRoot, transfer: Transfer): Promise<Outcome> {
    const { path, source } = transfer
    const partBytes = Math.max(STORE_PART_BYTES, Math.ceil(source.length / STORE_PARTS_MAX))
    const folder = root.path.slice(`${ARTIFACT_SERVICE}artifacts`.length) + dirname(`/${encodedPath(path)}`)
    const call = (step: string, body: Json, more: Partial<HttpRequest> = {}): Promise<Tried> => {
      const request: HttpRequest = {
        ...more,
        method: 'POST',
        path: `${ARTIFACT_SERVICE}mpu/${step}${folder.replace(/\/$/, '')}`,
        body: JSON.stringify({ path: basename(path), ...body }),
      }
      return this.send(root, request, transfer)
    }
    const count = Math.max(1, Math.ceil(source.length / partBytes))
    const created = await call('create', { num_parts: count }, { bytesMax: STORE_URLS_BYTES_MAX })
    if (created.outcome.is !== 'done') return created.outcome
    const { upload_id: id, credentials } = bodyOf(created.got)
    const urls = listOf(credentials)
    let outcome: Outcome = { is: 'unsure', message: `MLflow sent ${urls.length} of ${count} upload URLs` }
    try {
      if (urls.length !== count) return outcome
      const parts = await this.sendParts(urls, partBytes, transfer)
      const patienceMs = patienceFor(source.length)
      outcome = Array.isArray(parts)
        ? (await call('complete', { upload_id: id, parts }, { patienceMs })).outcome
        : parts
      return keptPending(outcome)
    } finally {
      // The bucket would keep, and bill, the parts.
      if (outcome.is !== 'done') await call('abort', { upload_id: id })
    }
  }

  private async sendParts(urls: Json[], partBytes: number, transfer: Transfer): Promise<Json[] | Outcome> {
    const { source } = transfer
    const reader = new PartReader(source.chunks())
    const parts: Json[] = []
    try {
      for (const target of urls.toSorted((a, b) => Number(a['part_number']) - Number(b['part_number']))) {
        const length = Math.min(partBytes, source.length - parts.length * partBytes)
        const part = { length, chunks: () => reader.take(length) }
        const { got, outcome } = await this.sendTo(target, part, transfer)
        if (!isAnswer(got) || outcome.is !== 'done') return outcome
        parts.push({
          part_number: target['part_number'],
          etag: got.headers['etag'] ?? '',
          url: target['url'],
        })
      }
      return parts
    } finally {
      await reader.close()
    }
  }

  private sendTo({ url, headers }: Json, source: Source, { path, signal }: Transfer): Promise<Tried> {
    const { origin, pathname, search } = new URL(String(url))
    const request = {
      ...putOf(pathname + search, source),
      headers: Object.fromEntries(
        Object.entries(objectOf(headers)).map(([name, value]) => [name.toLowerCase(), String(value)]),
      ),
    }
    return this.run.send(request, `upload of ${path} to ${origin}`, signal, this.cached('anonymous', origin))
  }

  private send(root: HttpRoot, request: HttpRequest, { path, signal }: Transfer): Promise<Tried> {
    const elsewhere = root.server === this.run.server ? '' : ` to ${root.server}`
    return this.run.send(request, `upload of ${path}${elsewhere}`, signal, this.clientOf(root))
  }

  /** Undefined: the run's own. */
  private clientOf({ server }: HttpRoot): Transport | undefined {
    return server === this.run.server ? undefined : this.cached('loggedIn', server)
  }

  private cached(kind: keyof Connections, server: string): Transport {
    const client = this.clients.get(`${kind} ${server}`) ?? this.connections[kind](server)
    this.clients.set(`${kind} ${server}`, client)
    return client
  }
}

const putOf = (path: string, { length, chunks }: Source): HttpRequest => ({
  method: 'PUT',
  path,
  upload: { length, chunks },
  patienceMs: patienceFor(length),
})

/** Buckets respond with 400 to an expired signature or a slow upload, and the next try gets new URLs. */
const keptPending = (outcome: Outcome): Outcome =>
  outcome.is === 'refused' ? { is: 'later', stuck: 'again', message: outcome.message } : outcome

/** Cuts one stream into consecutive parts, so that the content is still verified as a whole. */
class PartReader {
  private readonly chunks: AsyncIterator<Uint8Array>
  private rest: Uint8Array = new Uint8Array()

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.chunks = chunks[Symbol.asyncIterator]()
  }

  async *take(length: number): AsyncGenerator<Uint8Array> {
    for (let left = length; left > 0;) {
      if (this.rest.length === 0) {
        const next = await this.chunks.next()
        if (next.done === true) throw new Error('the file is shorter than recorded')
        this.rest = next.value
      }
      const piece = this.rest.subarray(0, left)
      this.rest = this.rest.subarray(piece.length)
      left -= piece.length
      yield piece
    }
  }

  async close(): Promise<void> {
    await this.chunks.return?.()
  }
}
