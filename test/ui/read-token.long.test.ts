/** A read token changes nothing, through any route of any server of the directory. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { WRITING_PATHS } from '../../lib/ui/model/core-manage.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { Place, until } from '../scenario/harness.ts'

const place = new Place()
const VIEWER = 'a'.repeat(32)
const OPTIONS = [[], ['--no-token', '--base-path', '/dash'], ['--read-only']]
let run: string
let servers: { base: URL; tokens: string[] }[]
let write: string
let read: string

/** For each route that changes anything, a request that does. They are sent in this order. */
const changes = (): Record<string, object> => ({
  '/api/set-viewer': { values: { pinned: ['loss'] }, bases: {} },
  '/api/set-view': { name: 'shared', link: '#/runs' },
  '/api/edit': { run, name: 'changed' },
  '/api/remove': { run },
})

const filesIn = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))

/** Every route that the server's source names, so that a new one is covered without a change here. */
const ROUTES = [
  ...new Set(
    ['server', 'model'].flatMap((folder) =>
      filesIn(resolve(import.meta.dirname, '../../lib/ui', folder)).flatMap(
        (path) => readFileSync(path, 'utf8').match(/(?<=')\/api\/[\w/-]+/g) ?? [],
      ),
    ),
  ),
]

/** The runs and the home directory. The catalog is a cache, which reading fills. */
const snapshot = (): Record<string, string> =>
  Object.fromEntries(
    filesIn(place.root)
      .filter((path) => !path.includes('catalog'))
      .map((path) => [path, readFileSync(path, 'base64')]),
  )

async function serve(options: string[]): Promise<(typeof servers)[number]> {
  const server = place.start(['ui', '--port', '0', ...options], { SSH_CONNECTION: 'set' })
  const printed = await until('the links', 60_000, () => server.stderr().includes('ssh -') && server.stderr())
  const tokens = [...printed.matchAll(/token=(\S+)/g)].map(([, token]) => token!)
  return { base: new URL('.', /open (\S+)/.exec(printed)![1]), tokens }
}

beforeAll(async () => {
  run = (await makeRun(place, 'served')).run
  const first = await serve(OPTIONS[0]!)
  ;[write = '', read = ''] = first.tokens
  servers = await Promise.all(OPTIONS.map(serve))
})
afterAll(() => place.dispose())

/** Ways to present a token: the query, the cookie that it earns, and the write token's cookie. */
async function waysOf(base: URL, token: string): Promise<{ query: string; cookie: string }[]> {
  const opened = await fetch(`${base.href}?token=${token}`, { redirect: 'manual' })
  const cookies = [opened.headers.get('set-cookie')!.split(';')[0]!, `rankzero-${base.port}=${token}`]
  return [{ query: `&token=${token}`, cookie: '' }, ...cookies.map((cookie) => ({ query: '', cookie }))]
}

async function ask(
  base: URL,
  method: string,
  path: string,
  { query, cookie }: { query: string; cookie: string },
) {
  const body = method === 'GET' ? null : JSON.stringify(changes()[path] ?? { run })
  const headers = { cookie, 'content-type': 'application/json' }
  const answer = await fetch(new URL(`.${path}?run=${run}&id=${VIEWER}${query}`, base), {
    method,
    headers,
    body,
  })
  return { status: answer.status, text: await answer.text() }
}

it('prints the write token only where it can write, and the read token for sharing', () => {
  expect(read).not.toBe(write)
  expect(servers.map(({ tokens }) => tokens)).toEqual([[write, read], [write], [read]])
})

it('refuses every change with a read token, and never reveals the write token', async () => {
  expect(ROUTES).toEqual(expect.arrayContaining([...WRITING_PATHS, '/api/series', '/api/run-changes']))
  const before = snapshot()
  for (const { base } of servers) {
    for (const way of await waysOf(base, read)) {
      const requests = ROUTES.flatMap((path) => ['GET', 'POST'].map((method) => [method, path]))
      for (const [method = '', path = ''] of requests) {
        const { status, text } = await ask(base, method, path, way)
        const isWriting = WRITING_PATHS.includes(path)
        if (isWriting || method !== 'GET') {
          expect(status, `${method} ${path}`).toBe(isWriting && method === 'POST' ? 403 : 405)
        } else expect(status, `${method} ${path}: ${text}`).not.toBe(403)
        expect(text).not.toContain(write)
      }
      expect((await ask(base, 'GET', '/api/access', way)).text).toBe('{"write":"read-only"}')
    }
  }
  expect(snapshot()).toEqual(before)
})

it('gives the owner a read link, which does not replace the write token', async () => {
  const { base } = servers[0]!
  const [[, owner], [, reader]] = [await waysOf(base, write), await waysOf(base, read)]
  expect(JSON.parse((await ask(base, 'GET', '/api/link', owner!)).text)).toEqual({ token: read })
  expect(reader!.cookie.split('=')[0]).not.toBe(owner!.cookie.split('=')[0])
  const both = { query: '', cookie: `${reader!.cookie}; ${owner!.cookie}` }
  expect((await ask(base, 'GET', '/api/access', both)).text).toBe('{"write":"allowed"}')
})

it('makes each of those changes with the write token', async () => {
  expect(Object.keys(changes()).toSorted()).toEqual(WRITING_PATHS.toSorted())
  for (const path of Object.keys(changes())) {
    const before = snapshot()
    const answer = await ask(servers[0]!.base, 'POST', path, { query: `&token=${write}`, cookie: '' })
    expect(answer.status, `${path}: ${answer.text}`).toBe(200)
    expect(snapshot(), path).not.toEqual(before)
  }
})
