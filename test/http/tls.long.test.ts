/** TLS settings of the HTTP client, against a server that requires a client certificate. */
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { HttpClient } from '../../lib/http/index.ts'
import type { TlsFiles } from '../../lib/http/tls.ts'
import { makeCertificates } from './certificates.ts'

const dir = mkdtempSync(join(tmpdir(), 'rz-tls-'))
const { ca, server: own, client, clientPair } = makeCertificates(dir)
const server = createServer(
  { ca: readFileSync(ca), cert: readFileSync(own.cert), key: readFileSync(own.key), requestCert: true },
  (_, response) => response.end(),
)
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'))
afterAll(() => {
  server.close()
  rmSync(dir, { recursive: true })
})

function caller(tls: TlsFiles) {
  const { port } = server.address() as AddressInfo
  const http = new HttpClient({ server: `https://127.0.0.1:${port}`, tls, env: {} })
  onTestFinished(() => http.close())
  return () => http.call({ method: 'GET', path: '/' })
}

it.each<[string, TlsFiles]>([
  ['two files', { ca, ...client }],
  ['one file', { ca, cert: clientPair }],
  ['an unverified server', { insecure: true, cert: clientPair }],
])('logs in with a certificate: %s', async (_, tls) => {
  expect(await caller(tls)()).toMatchObject({ status: 200 })
})

it('fails without the CA, without the certificate and without its key', async () => {
  expect(await caller({ cert: clientPair })()).toMatchObject({ code: expect.stringMatching(/SIGNED|UNABLE/) })
  expect(await caller({ ca })()).not.toHaveProperty('status')
  expect(await caller({ ca, cert: client.cert })()).toMatchObject({
    message: expect.stringContaining(`cannot use the client certificate ${client.cert}`),
  })
})

it('reads a replaced certificate after a failed connection', async () => {
  const cert = join(dir, 'renewed.pem')
  copyFileSync(makeCertificates(mkdtempSync(join(dir, 'other-'))).clientPair, cert)
  const call = caller({ ca, cert })
  expect(await call()).not.toHaveProperty('status')
  copyFileSync(clientPair, cert)
  expect(await call()).toMatchObject({ status: 200 })
})
