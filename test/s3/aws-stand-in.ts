/** A loopback server that answers as STS, SSO, the container and instance endpoints, and an empty bucket. */
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'

export const HOUR = 3_600_000

const xml = (fields: object): string =>
  Object.entries(fields)
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join('')

const signerOf = ({ headers }: IncomingMessage): string =>
  /Credential=([^/]+)/.exec(headers.authorization ?? '')?.[1] ?? ''

export class AwsStandIn {
  url = ''
  /** Each request for credentials: the provider, and what the caller proved its identity with. */
  readonly asked: string[] = []
  /** The access key of each call to the bucket. */
  readonly signers: string[] = []
  /** Access keys that the bucket refuses as expired. */
  readonly revoked = new Set<string>()
  isDenying = false
  issue = () => ({
    AccessKeyId: `key-${this.asked.length}`,
    SecretAccessKey: 'hidden-secret',
    SessionToken: 'hidden-token',
  })

  /** It stops when the test ends. */
  async start(): Promise<this> {
    const server = createServer((request, response) => {
      void text(request).then((body) => {
        const [status, answer] = this.answer(request, new URLSearchParams(body))
        response.writeHead(status).end(typeof answer === 'string' ? answer : JSON.stringify(answer))
      })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return this
  }

  private answer(request: IncomingMessage, form: URLSearchParams): [number, string | object] {
    const { url = '', headers } = request
    if (url.startsWith('/bucket')) {
      this.signers.push(signerOf(request))
      if (this.revoked.has(signerOf(request))) return [400, xml({ Error: xml({ Code: 'ExpiredToken' }) })]
      return [200, '']
    }
    if (url === '/latest/api/token') return [200, 'session']
    if (url.endsWith('/security-credentials/')) return [200, 'node-role']
    if (url === '/token') return [200, { accessToken: 'renewed', expiresIn: 3600 }]
    const action = form.get('Action')
    const provider = action ?? /^\/(\w+)/.exec(url)![1]
    const proof =
      form.get('WebIdentityToken') ??
      headers['x-amz-sso_bearer_token'] ??
      headers['x-aws-ec2-metadata-token'] ??
      (signerOf(request) || headers.authorization)
    this.asked.push(`${provider} ${String(proof)}`)
    if (this.isDenying) {
      return [
        403,
        xml({ ErrorResponse: xml({ Error: xml({ Code: 'AccessDenied', Message: 'Not trusted' }) }) }),
      ]
    }
    const expiration = Date.now() + HOUR
    const keys = { ...this.issue(), Expiration: new Date(expiration).toISOString() }
    if (action !== null) {
      return [
        200,
        xml({ [`${action}Response`]: xml({ [`${action}Result`]: xml({ Credentials: xml(keys) }) }) }),
      ]
    }
    if (provider !== 'federation') return [200, { ...keys, Token: keys.SessionToken }]
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken: sessionToken } = keys
    return [200, { roleCredentials: { accessKeyId, secretAccessKey, sessionToken, expiration } }]
  }
}
