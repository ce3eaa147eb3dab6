/** A proxy in front of an S3 server, which counts and disturbs calls. */
import { once } from 'node:events'
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

export interface Call {
  /** The method and the path with its query. */
  line: string
  headers: IncomingMessage['headers']
  body: Buffer
}

export class S3Proxy {
  /** The blobs and parts that the server has been sent. */
  readonly uploads: { what: string; bytes: number }[] = []
  /** The calls that the server has answered. `bytes` counts both directions. */
  readonly calls: { line: string; bytes: number }[] = []
  /** Sees each call before the server does, and may change or delay it. With `true`, it is dropped. */
  before: (call: Call) => unknown = () => false
  /** Sees each call after the server has answered. With `true`, the answer breaks off in its middle. */
  after: (call: Call) => unknown = () => false
  /** A status with which the proxy itself answers a call, or null to pass it on. */
  answer: (call: Call) => number | null = () => null
  /** Added to every answer. */
  headers: Record<string, string> = {}
  /** Calls that have not ended yet. */
  busy = 0
  /** The server's clock seems to be so far ahead (ms). */
  skewMs = 0
  #server = ''
  readonly #proxy = createServer((asked, answer) => {
    this.busy++
    void this.#pass(asked, answer)
      .catch(() => answer.destroy())
      .finally(() => this.busy--)
  })

  get url(): string {
    return `http://127.0.0.1:${(this.#proxy.address() as AddressInfo).port}`
  }

  async listen(server: string): Promise<this> {
    this.#server = server
    await once(this.#proxy.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  close(): void {
    this.#proxy.close().closeAllConnections()
  }

  /** Sends a call to the server, also one that was sent before. */
  async send({ line, headers, body }: Call): Promise<{ got: IncomingMessage; body: Buffer }> {
    const [method, path] = line.split(' ')
    const got = await new Promise<IncomingMessage>((done, fail) => {
      // MinIO closes a connection after it has refused a body.
      request(this.#server, { method, path, headers, agent: false }, done).on('error', fail).end(body)
    })
    return { got, body: await buffer(got) }
  }

  async #pass(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const call = { line: `${asked.method} ${asked.url}`, headers: asked.headers, body: await buffer(asked) }
    if ((await this.before(call)) === true) throw new Error('dropped')
    const status = this.answer(call)
    const added = { date: new Date(Date.now() + this.skewMs).toUTCString(), ...this.headers }
    if (status !== null) return void answer.writeHead(status, added).end()
    const what = /^PUT .*sha256\/([^&]+)/.exec(call.line)?.[1]
    if (what !== undefined) this.uploads.push({ what, bytes: call.body.length })
    const { got, body } = await this.send(call)
    this.calls.push({ line: call.line, bytes: call.body.length + body.length })
    const isCut = (await this.after(call)) === true
    if (isCut && body.length === 0) throw new Error('dropped')
    answer.writeHead(got.statusCode ?? 502, { ...got.headers, ...added })
    if (isCut) answer.write(body.subarray(0, body.length / 2), () => answer.socket?.end())
    else answer.end(body)
  }
}
