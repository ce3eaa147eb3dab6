/** Redirects, plain proxies and CAs, as the trackers' own clients treat them. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import { callText, outcomeOf } from '../../lib/backend/core-outcome.ts'
import { movedRoot } from '../../lib/http/core-answer.ts'
import { HttpClient, type ClientOptions } from '../../lib/http/index.ts'
import { startProxy, startTls } from '../comet/proxy.ts'
import { scratch } from '../journal/helpers.ts'

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const echo = (): Promise<string> =>
  serve((request, response) => {
    void text(request).then((body) => response.end(`${request.url} ${request.headers.authorization} ${body}`))
  })

function clientOf(server: string, more: Partial<ClientOptions> = {}): HttpClient {
  const client = new HttpClient({ server, env: {}, headers: { authorization: 'key' }, ...more })
  onTestFinished(() => client.close())
  return client
}

const POST = { method: 'POST', path: '/api?a=1', body: 'rows' } as const

it.each([
  ['http://host', 308, 'https://host/api?a=1', 'https://host'],
  ['http://host:80/mlflow', 307, 'https://host:8443/mlflow/api?a=1', 'https://host:8443/mlflow'],
  ['https://host', 308, '/v2/api?a=1', 'https://host/v2'],
  ['https://host', 308, 'http://host/api?a=1', null],
  ['https://host', 308, 'https://other/api?a=1', null],
  ['https://host', 308, 'https://host/api?a=1', null],
  ['https://host', 307, '/login', null],
  ['http://host', 302, 'https://host/api?a=1', null],
])('%s with a %i to %s has moved to %s', (root, status, location, moved) => {
  expect(movedRoot(root, POST.path, { status, headers: { location }, body: null, text: '' })).toBe(moved)
})

it('follows a move once, with its body and login', async () => {
  const target = await echo()
  let redirects = 0
  const old = await serve(({ url }, response) => {
    redirects++
    response.writeHead(308, { location: `${target}${url}` }).end()
  })
  const client = clientOf(old, { followsMoves: true })
  const answer = { text: '/api?a=1 key rows' }
  expect([await client.call(POST), await client.call(POST)]).toMatchObject([answer, answer])
  expect(redirects).toBe(1)
})

it('keeps the data and names the address if a redirect leaves the host', async () => {
  const location = 'https://me:secret@other.invalid/api?token=secret'
  const old = await serve((_, response) => response.writeHead(308, { location }).end())
  const got = await clientOf(old, { followsMoves: true }).call(POST)
  expect(outcomeOf(got, callText(got, 'log', 'URL'), 0)).toMatchObject({
    is: 'later',
    message: "log: HTTP 308 redirects to https://other.invalid/api; set URL to the server's own address",
  })
})

it("needs no tunnel to an http: server, and never takes a proxy's refusal for the server's", async () => {
  const [server, proxy] = [await echo(), await startProxy('me:pass')]
  onTestFinished(() => proxy.close())
  const through = (url: string) => clientOf(server, { env: { http_proxy: url } }).call(POST)
  expect(await through(`http://me:pass@127.0.0.1:${proxy.port}`)).toMatchObject({ status: 200 })
  const squid = await serve((_, response) => response.writeHead(404, { 'x-squid-error': 'ERR' }).end())
  for (const url of [`http://me:wrong@127.0.0.1:${proxy.port}`, squid])
    expect(outcomeOf(await through(url), '', 0)).toEqual({ is: 'later', message: '' })
})

it('trusts the CAs that other clients are told of, and ignores a stale variable', async () => {
  const tls = await startTls(await echo(), scratch('disk'))
  onTestFinished(() => tls.close())
  const call = (env: NodeJS.ProcessEnv) => clientOf(`https://localhost:${tls.port}`, { env }).call(POST)
  expect(await call({})).toMatchObject({ issuer: 'Company CA' })
  for (const name of ['REQUESTS_CA_BUNDLE', 'CURL_CA_BUNDLE', 'SSL_CERT_FILE'])
    expect(await call({ NODE_EXTRA_CA_CERTS: '/absent.pem', [name]: tls.ca })).toMatchObject({ status: 200 })
})
