/** Between a backend and its server: HTTP calls that go wrong, one after another, as a test says it. */
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

/**
 * `pass`: none. `429`, `503`: refused before the server sees it, with a Retry-After of 1 s. `hang`: taken,
 * and neither passed on nor answered. `lost`: the server has carried it out, and its answer never comes.
 * `page`: a login page with status 200. `cut`: carried out, and its answer is broken JSON with status 200.
 */
export type Fault = 'pass' | '429' | '503' | 'hang' | 'lost' | 'page' | 'cut'

/**
 * Each call takes the next fault of the schedule; once it is over, all pass. Of a server that is away, the
 * answer is 502, as of any gateway.
 *
 *     const proxy = await new FaultyProxy(server.url, ['pass', '429', 'lost', 'hang']).start()
 *     // … RANKZERO_MLFLOW_URL: proxy.url …
 *     expect(proxy.counts).toMatchObject({ 429: 1, lost: 1, hang: 1 })
 *     proxy.close()
 */
export class FaultyProxy {
  /** How many calls had it. */
  readonly counts: Record<Fault, number> = { pass: 0, 429: 0, 503: 0, hang: 0, lost: 0, page: 0, cut: 0 }
  private readonly upstream: URL
  private readonly faultOf: (call: string) => Fault
  private readonly server = createServer((asked, answer) => { this.handle(asked, answer) })

  /** `upstream`: root of the real server. `schedule`: may be endless, or choose by `METHOD path`. */
  constructor(upstream: string, schedule: Iterable<Fault> | ((call: string) => Fault)) {
    this.upstream = new URL(upstream)
    if (typeof schedule === 'function') this.faultOf = schedule
    else {
      const faults = schedule[Symbol.iterator]()
      this.faultOf = () => faults.next().value ?? 'pass'
    }
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  /** `port`: 0 is any. */
  async start(port = 0): Promise<this> {
    await new Promise<void>((done) => this.server.listen(port, '127.0.0.1', done))
    return this
  }

  close(): void {
    this.server.close()
    this.server.closeAllConnections()
  }

  private handle(asked: IncomingMessage, answer: ServerResponse): void {
    const fault = this.faultOf(`${asked.method} ${asked.url}`)
    this.counts[fault]++
    if (['pass', 'lost', 'cut'].includes(fault)) return this.forward(asked, answer, fault)
    asked.resume()
    if (fault === 'hang') return
    if (fault === 'page') {
      const page = '<!DOCTYPE html><html><body>Sign in</body></html>'
      return void asked.on('end', () => answer.writeHead(200, { 'content-type': 'text/html' }).end(page))
    }
    asked.on('end', () => answer.writeHead(Number(fault), { 'retry-after': '1' }).end(`faulty: ${fault}`))
  }

  private forward(asked: IncomingMessage, answer: ServerResponse, fault: Fault): void {
    const isLost = fault === 'lost'
    const { hostname, port } = this.upstream
    const { method, url: path, headers } = asked
    // A connection per call: one that was kept would fail when the server comes back after a kill.
    const onward = request({ hostname, port, method, path, headers, agent: false }, (got) => {
      got.on('error', () => answer.destroy())
      if (isLost) got.resume().on('end', () => answer.destroy())
      else if (fault === 'cut') got.resume().on('end', () => answer.end('{"runs": [{"info"'))
      else got.pipe(answer.writeHead(got.statusCode!, got.headers))
    })
    onward.on('error', () => {
      if (answer.headersSent) answer.destroy()
      else answer.writeHead(502).end('the server behind is away')
    })
    // Who gives up waiting takes the call back.
    answer.on('close', () => { if (!answer.writableFinished && !isLost) onward.destroy() })
    asked.pipe(onward)
  }
}
