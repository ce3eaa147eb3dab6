/** Who may see the page, and through what: proxies with prefixes, or that hold back or cut; many tabs. */
import { createServer, request, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it, test } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { serve, Viewer } from './browser.ts'

const TRAINER = `
import rankzero
run = rankzero.init(project="secret")
for step in range(100): run.log({"loss": 1 / (step + 1)}, step=step)
`
let place: Place
let viewer: Viewer
const servers: Server[] = []

beforeAll(async () => {
  place = new Place()
  expect((await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))).code).toBe(0)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  for (const server of servers) server.close().closeAllConnections()
  await viewer?.close()
  place.dispose()
})

interface Manners {
  /** All of an answer at once, and only after this (ms). */
  holdsMs?: number
  /** Every n-th connection for data is cut. */
  cuts?: number
}

/** As JupyterHub and Open OnDemand's /rnode/ do: the path loses its prefix, the Host is the proxy's. */
async function proxy(prefix: string, { holdsMs = 0, cuts = Infinity }: Manners): Promise<string> {
  let asked = 0
  const server = createServer((from, to) => {
    if (from.url!.includes('/api/') && ++asked % cuts === 0) {
      from.socket.destroy()
      return
    }
    const path = `/${from.url!.slice(prefix.length)}`
    request(
      { host: 'localhost', port: viewer.link.port, path, headers: { ...from.headers, host: 'hub.example' } },
      (got) => {
        const parts: Buffer[] = []
        got
          .on('data', (part: Buffer) => parts.push(part))
          .on(
            'end',
            () =>
              void sleep(holdsMs).then(() =>
                to.writeHead(got.statusCode!, got.headers).end(Buffer.concat(parts)),
              ),
          )
      },
    ).end()
  })
  servers.push(server)
  await new Promise<void>((done) => {
    server.listen(0, 'localhost', done)
  })
  const { port } = server.address() as AddressInfo
  return `http://localhost:${port}${prefix}${viewer.link.search}#/run/latest`
}

it.each([
  ['strips a prefix', '/user/ada/proxy/6006/', {}],
  ['holds answers back', '/rnode/n17/6006/', { holdsMs: 1500 }],
  ['cuts connections', '/', { cuts: 4 }],
])('works through a proxy that %s', async (_, prefix, manners) => {
  const page = await viewer.browser.newPage()
  const [run] = place.runs()
  await page.goto((await proxy(prefix, manners)).replace('latest', run!))
  await expect.poll(() => viewer.chart('loss', page).locator('h3').textContent()).toContain('0.01')
  await page.close()
})

it('answers in seven tabs at once', async () => {
  const context = viewer.page.context()
  const pages = await Promise.all(Array.from({ length: 7 }, () => context.newPage()))
  await Promise.all(
    pages.map(async (page) => {
      await page.goto(`${viewer.link.origin}/#/run/${place.runs()[0]}`)
      await expect.poll(() => viewer.chart('loss', page).locator('h3').textContent()).toContain('0.01')
    }),
  )
  await Promise.all(pages.map((page) => page.close()))
})

test('nobody without the token learns anything, and nobody can write', async () => {
  const { link } = viewer
  const at = (path: string, options?: RequestInit): Promise<Response> =>
    fetch(new URL(path, link.origin), options)
  const run = place.runs()[0]!
  const answers = await Promise.all([
    at('/api/run-changes'),
    at(`/api/status?run=${run}`),
    at('/api/run-changes', { headers: { cookie: 'rankzero-1=x' } }),
    at('/?token=wrong', { redirect: 'manual' }),
    at('/api/run-changes', { method: 'POST' }),
  ])
  expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 303, 405])
  expect(answers[3].headers.get('set-cookie')).toBeNull()
  const texts = await Promise.all(answers.map((answer) => answer.text()))
  expect(texts.join('')).not.toContain('secret')
  const cookie = (await at(`/${link.search}`, { redirect: 'manual' })).headers
    .get('set-cookie')!
    .split(';')[0]!
  const known = (path: string, more = {}): Promise<Response> => at(path, { headers: { cookie, ...more } })
  expect((await known('/api/run-changes')).status).toBe(200)
  expect(
    (await known('/api/run-changes', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'cors' })).status,
  ).toBe(403)
  for (const odd of ['..', '../../etc', '', '%00'])
    expect((await known(`/api/status?run=${odd}`)).status).toBe(404)
})

test('without a token only known names of this host are answered', async () => {
  const { server, link } = await serve(place, '--no-token', '--allow-host', 'node17')
  const statusFor = (host: string): Promise<number> =>
    new Promise((done, fail) => {
      const path = '/api/run-changes'
      request({ host: 'localhost', port: link.port, path, headers: { host } }, (answer) => {
        answer.resume()
        done(answer.statusCode!)
      })
        .on('error', fail)
        .end()
    })
  expect(link.search).toBe('')
  expect(await Promise.all(['localhost', 'node17:80', 'evil.example'].map(statusFor))).toEqual([
    200, 200, 403,
  ])
  server.child.kill()
  expect((await server.ended).code).toBe(0)
})
