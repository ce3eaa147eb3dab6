/** A gate that closes while calls are on their way: nothing of them may arrive later. */
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { CLOSED } from '../../lib/http/core-answer.ts'
import { Gate } from '../../lib/http/gate.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { startTls } from '../comet/proxy.ts'

const undo: (() => void)[] = []
afterEach(() => { for (const one of undo.splice(0).reverse()) one() })

async function portOf(server: Server): Promise<number> {
  await new Promise<void>((done) => { server.listen(0, '127.0.0.1', done) })
  undo.push(() => { server.close() })
  return (server.address() as AddressInfo).port
}

/** What became of connections: `ECONNRESET`, or `end` where the other side waits for what was written. */
async function lineTo(port: number): Promise<{ port: number; ends: string[] }> {
  const ends: string[] = []
  const line = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    near.on('error', (error: NodeJS.ErrnoException) => { ends.push(error.code ?? ''); far.destroy() })
    near.on('end', () => { ends.push('end') })
    far.on('error', () => near.destroy())
    near.pipe(far).pipe(near)
  })
  return { port: await portOf(line), ends }
}

it.each(['http', 'https'])('resets what %s calls go by, and lets them through again', async (scheme) => {
  const asked: string[] = []
  const plain = await portOf(createHttpServer(({ url = '' }, response) => {
    asked.push(url)
    if (url !== '/hangs') response.end('{}')
  }))
  const dir = mkdtempSync(join(tmpdir(), 'rz-gate-'))
  undo.push(() => rmSync(dir, { recursive: true }))
  const front = scheme === 'http' ? null : await startTls(`http://127.0.0.1:${plain}`, dir)
  if (front !== null) undo.push(() => front.close())
  const line = await lineTo(front?.port ?? plain)
  let why = ''
  const gate = new Gate(() => why)
  const server = `${scheme}://localhost:${line.port}`
  const client = new HttpClient({ server, gate, caBundle: front?.ca ?? null, env: { NO_PROXY: '*' } })
  undo.push(() => client.close())
  const call = (path: string): ReturnType<HttpClient['call']> =>
    client.call({ method: 'POST', path, body: 'b' })
  expect(await call('/a')).toMatchObject({ status: 200 })
  const hanging = call('/hangs')
  await expect.poll(() => asked).toContain('/hangs')
  why = 'another run may have the key'
  gate.close()
  expect(await hanging).toHaveProperty('code')
  await expect.poll(() => line.ends).toContain('ECONNRESET')
  expect(line.ends).not.toContain('end')
  expect(await call('/b')).toEqual({ code: CLOSED, message: why })
  why = ''
  expect(await call('/c')).toMatchObject({ status: 200 })
  expect(asked).toEqual(['/a', '/hangs', '/c'])
})
