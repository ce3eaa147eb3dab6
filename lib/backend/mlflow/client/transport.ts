/** REST calls through MLflow's own client, for logins that only it and its plug-ins implement. */
import { isAnswer, type Failure } from '../../../http/core-answer.ts'
import type { Connect, HttpClient, HttpRequest, WholeAnswer } from '../../../http/index.ts'
import { HTTP_ANSWER_MS } from '../../../http/limits.ts'
import { orEnd } from '../../../http/way.ts'
import { parseJson } from '../../../base/subprocess.ts'
import type { Json } from '../../core-json.ts'
import type { Bridge } from '../../python-client/bridge.ts'

export class ClientTransport {
  readonly warning = ''
  readonly server: string
  private readonly bridge: Bridge
  /** Sends nothing itself, but counts and logs the calls, limits their time and obeys the run key's lock. */
  private readonly http: HttpClient

  constructor(server: string, bridge: Bridge, connect: Connect) {
    this.server = server
    this.bridge = bridge
    this.http = connect({ server, exchange: (request, signal) => this.exchange(request, signal) })
  }

  get calls(): HttpClient['calls'] {
    return this.http.calls
  }

  async call(request: HttpRequest, signal: AbortSignal | null = null): Promise<WholeAnswer | Failure> {
    const got = await callWhenReady(this.bridge, this.http, request, signal)
    const isDenied = isAnswer(got) && [401, 403].includes(got.status)
    if (!isDenied || !(await this.bridge.dropStaleKeys())) return got
    return callWhenReady(this.bridge, this.http, request, signal)
  }

  close(): void {
    this.bridge.close()
  }

  private async exchange(request: HttpRequest, signal: AbortSignal): Promise<WholeAnswer | Failure> {
    const { method, path } = request
    const body = request.body ? Buffer.from(request.body).toString() : null
    const timeout = (HTTP_ANSWER_MS + (request.patienceMs ?? 0)) / 1000
    const reply = await this.bridge.ask('call', { method, path, body, timeout }, signal)
    if ('error' in reply) return this.bridge.failureOf(reply.error)
    const { status, headers, text } = reply.result as Pick<WholeAnswer, 'status' | 'headers' | 'text'>
    return { status, headers, text, body: parseJson<Json>(text), bytes: Buffer.from(text) }
  }
}

/** The client's start does not count against the time limit of the call. */
export async function callWhenReady(
  bridge: Bridge,
  http: HttpClient,
  request: HttpRequest,
  signal: AbortSignal | null,
): Promise<WholeAnswer | Failure> {
  const starting = bridge.failureOf({ kind: 'unsent', message: 'it is still starting' })
  const failure = await (signal === null
    ? bridge.ready()
    : orEnd(signal, bridge.ready()).catch(() => starting))
  return failure ?? http.call(request, signal)
}
