/** The routes that change runs, and who may use them. */
import { request } from 'node:http'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import type { RunsAnswer } from '../../lib/ui/types.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { Place, until } from '../scenario/harness.ts'

const place = new Place()
let run: string
let [usual, open, readOnly] = [] as URL[] as [URL, URL, URL]

/** The link with the token. */
async function serve(...options: string[]): Promise<URL> {
  const server = place.start(['ui', '--port', '0', ...options])
  return new URL(await until('the link', 60_000, () => /(http\S+token=\S+)\s/.exec(server.stderr())?.[1]))
}

beforeAll(async () => {
  run = (await makeRun(place, 'served')).run
  ;[usual, open, readOnly] = [await serve(), await serve('--no-token'), await serve('--read-only')]
})
afterAll(() => place.dispose())

const cookieOf = (link: URL) => ({ cookie: `rankzero-${link.port}=${link.searchParams.get('token')}` })

/** POST with a body, otherwise GET. Unlike fetch, it sends only the given headers. */
function ask(link: URL, path: string, headers: object, body?: object | string) {
  return new Promise<{ status: number; text: string }>((done, fail) => {
    const method = body === undefined ? 'GET' : 'POST'
    const options = { method, headers: { 'content-type': 'application/json', ...headers }, agent: false }
    request(new URL(path, link), options, (answer) => {
      let text = ''
      answer.on('data', (chunk) => (text += chunk))
      answer.on('end', () => done({ status: answer.statusCode!, text }))
    })
      .on('error', fail)
      .end(typeof body === 'object' ? JSON.stringify(body) : body)
  })
}

const nameNow = (): string => read(run, { dir: place.dir }).status.name

it.each(['/api/edit', '/api/remove'])('%s refuses all but same-origin JSON with the token', async (path) => {
  const [before, body] = [nameNow(), { run, name: 'changed' }]
  const known = cookieOf(usual)
  const cases: [URL, object, number][] = [
    [usual, {}, 403],
    [open, {}, 403],
    [open, { cookie: `rankzero-${open.port}=` }, 403],
    [readOnly, cookieOf(readOnly), 403],
    [usual, { ...known, 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' }, 403],
    [usual, { ...known, 'sec-fetch-site': 'same-site' }, 403],
    [usual, { ...known, origin: 'http://localhost:1' }, 403],
    [usual, { ...known, origin: 'null' }, 403],
    [usual, { ...known, 'content-type': 'text/plain' }, 415],
  ]
  for (const [link, headers, status] of cases) {
    expect((await ask(link, path, headers, body)).status, JSON.stringify(headers)).toBe(status)
  }
  expect((await ask(usual, `${path}?run=${run}`, known)).status).toBe(405)
  expect(nameNow()).toBe(before)
})

it('refuses malformed and oversized bodies, and runs that are not listed', async () => {
  const statusOf = async (body: object | string) =>
    (await ask(usual, '/api/edit', cookieOf(usual), body)).status
  const invalid = ['{', 'null', { run: 1 }, { run, addTags: 'a' }, { run, other: 1 }, { run, name: 'a\nb' }]
  for (const body of invalid) expect(await statusOf(body), JSON.stringify(body)).toBe(400)
  expect(await statusOf({ run, notes: 'x'.repeat(140_000) })).toBe(413)
  for (const id of ['latest', '', `${place.dir}/${run}`]) expect(await statusOf({ run: id })).toBe(404)
})

it('tells the page whether it may write', async () => {
  const accessOf = async (link: URL, headers: object) => (await ask(link, '/api/access', headers)).text
  expect(await accessOf(open, {})).toBe('{"write":"needs-token"}')
  expect(await accessOf(open, cookieOf(open))).toBe('{"write":"allowed"}')
  expect(await accessOf(readOnly, cookieOf(readOnly))).toBe('{"write":"read-only"}')
})

it('does not reveal without the token whether a run exists', async () => {
  for (const path of ['/x', '/api/status', '/api/removal']) {
    expect(await ask(usual, `${path}?run=${run}`, {})).toEqual(await ask(usual, `${path}?run=none`, {}))
  }
})

it('edits and deletes behind a proxy, and other servers see it', async () => {
  const changes = async (since: number) =>
    JSON.parse(
      (await ask(readOnly, `/api/run-changes?since=${since}`, cookieOf(readOnly))).text,
    ) as RunsAnswer
  await expect.poll(async () => (await changes(0)).runs.length, { timeout: 60_000 }).toBe(1)
  const known = await changes(0)
  const proxied = { ...cookieOf(open), origin: 'http://hub.example', 'x-forwarded-host': 'hub.example' }
  const change = { run, name: 'new', addTags: ['t'], notes: 'n', archived: true }
  expect((await ask(open, '/api/edit', proxied, change)).status).toBe(200)
  await expect
    .poll(async () => (await changes(known.now)).runs, { timeout: 60_000 })
    .toMatchObject([{ name: 'new', tags: ['t'], notes: 'n', archived: true }])
  expect((await ask(open, '/api/remove', { ...cookieOf(open), origin: open.origin }, { run })).status).toBe(
    200,
  )
  expect(place.runs()).toEqual([])
  await expect.poll(async () => (await changes(known.now)).gone, { timeout: 60_000 }).toEqual([run])
})
