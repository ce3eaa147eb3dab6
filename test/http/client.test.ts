/** The client of all backends, against a real server on this host. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, expect, it } from 'vitest'
import { webhookOutcome } from '../../lib/backend/core-webhook.ts'
import { isAnswer } from '../../lib/http/core-answer.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { HTTP_MEND_MS } from '../../lib/http/limits.ts'

const SECRET = 'canary-4711'
const env = { NO_PROXY: '*' }
const closing: (() => void)[] = []
afterEach(() => { for (const close of closing.splice(0)) close() })

/** Repeats what it was asked, and with which status to answer is the end of the path. */
async function echo(): Promise<string> {
  const server = createServer((request, response) => {
    const status = Number(request.url!.split('/').at(-1))
    const said = { url: request.url, headers: request.headers }
    response.writeHead(status, { 'x-request-id': SECRET, 'retry-after': '7' }).end(JSON.stringify(said))
  })
  await new Promise<void>((done) => { server.listen(0, '127.0.0.1', done) })
  closing.push(() => { server.close() })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function clientOf(server: string, lines: string[]): HttpClient {
  const client = new HttpClient({
    server, env, headers: { authorization: SECRET }, secrets: [[SECRET, 'the key']],
    log: (line) => { lines.push(line) },
  })
  closing.push(() => { client.close() })
  return client
}

it('sends a secret, and repeats it nowhere', async () => {
  const lines: string[] = []
  const client = clientOf(await echo(), lines)
  const got = await client.call({ method: 'POST', path: `/${SECRET}/200`, name: 'rows', body: 'b' })
  // What a backend parses is as it came; what it shows is not.
  expect(got).toMatchObject({
    status: 200, text: expect.stringContaining('/(the key)/200'),
    body: { url: `/${SECRET}/200`, headers: { authorization: SECRET, 'user-agent': 'rankzero' } },
  })
  expect(isAnswer(got) && got.text).not.toContain(SECRET)
  // The bytes are as they came, for whoever checks a signature.
  expect(isAnswer(got) && 'bytes' in got && got.bytes.toString()).toContain(SECRET)
  expect(lines).toEqual([expect.stringMatching(/ POST rows 200 .* attempt=1 .*id=\(the_key\)$/)])
  expect(JSON.stringify(client.calls.view())).not.toContain(SECRET)
})

it('says what a failed call means, as the page of the webhook has it', async () => {
  const lines: string[] = []
  const client = clientOf(await echo(), lines)
  const outcomeOf = async (status: number): Promise<unknown> => {
    const { is, afterMs } = { afterMs: null, ...webhookOutcome(await client.call({
      method: 'POST', path: `/${status}`,
    }), Date.now()) }
    return [is, afterMs]
  }
  expect(await outcomeOf(204)).toEqual(['done', null])
  for (const status of [400, 410, 413, 422]) expect(await outcomeOf(status)).toEqual(['refused', null])
  for (const status of [302, 401, 403, 404]) expect(await outcomeOf(status)).toEqual(['later', HTTP_MEND_MS])
  for (const status of [425, 429]) expect(await outcomeOf(status)).toEqual(['later', 7000])
  for (const status of [408, 500, 503]) expect(await outcomeOf(status)).toEqual(['unsure', 7000])
  expect(await outcomeOf(503)).toEqual(['unsure', 7000])
  expect(lines.at(-1)).toContain('attempt=2')
})

it('never throws, and knows a call that was not sent', async () => {
  const server = await echo()
  closing.pop()!()
  const got = await clientOf(server, []).call({ method: 'GET', path: '/200' })
  expect(got).toMatchObject({ code: 'ECONNREFUSED' })
  expect(webhookOutcome(got, 0)).toEqual({
    is: 'later', message: 'cannot reach the receiver: ECONNREFUSED',
  })
})
