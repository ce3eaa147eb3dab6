/** What the tests of MLflow's own client share: its environment, a server that checks logins, and a job. */
import { createHash, createHmac } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { environment } from '../frameworks/environment.ts'
import type { Place } from '../scenario/harness.ts'

/** Has boto3 and the plug-ins for SageMaker, Azure ML and SigV4. */
export const managedPython = (): Promise<string> => environment('mlflow-managed', 'newest')

export interface Request {
  method: string
  url: string
  headers: IncomingHttpHeaders
  body: Buffer
}

/** A response, or the URL that the request goes on to. */
export type Verdict = { status: number; json?: object } | string

export class Front {
  readonly requests: Request[] = []
  private readonly server: Server
  private readonly scheme: string

  constructor(decide: (request: Request) => Verdict | Promise<Verdict>, tls?: { key: Buffer; cert: Buffer }) {
    const listener: RequestListener = (incoming, response) => {
      const serve = async (): Promise<void> => {
        const { method = '', url = '', headers } = incoming
        const request = { method, url, headers, body: await buffer(incoming) }
        this.requests.push(request)
        const verdict = await decide(request)
        const [status, body] =
          typeof verdict === 'string'
            ? await forward(verdict, request)
            : [verdict.status, verdict.json ? JSON.stringify(verdict.json) : '']
        response.writeHead(status, { 'content-type': 'application/json' }).end(body)
      }
      serve().catch(() => response.destroy())
    }
    this.server = tls ? createTlsServer(tls, listener) : createServer(listener)
    this.server.on('connect', ({ url = '', headers }, socket) => {
      this.requests.push({ method: 'CONNECT', url, headers, body: Buffer.alloc(0) })
      socket.destroy()
    })
    this.scheme = tls ? 'https' : 'http'
  }

  get host(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  get url(): string {
    return `${this.scheme}://${this.host}`
  }

  async start(): Promise<this> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  close(): void {
    this.server.close()
    this.server.closeAllConnections()
  }
}

export async function forward(url: string, { method, body }: Request): Promise<[number, string]> {
  // The server closes idle connections, and a request could meet that moment.
  const headers = { 'content-type': 'application/json', connection: 'close' }
  const response = await fetch(url, {
    method,
    headers,
    ...(method !== 'GET' && { body: new Uint8Array(body) }),
  })
  return [response.status, await response.text()]
}

/** Turns off telemetry and metadata services. `trap` gets, and refuses, whatever would leave loopback. */
export const offline = (trap: Front): NodeJS.ProcessEnv => ({
  MLFLOW_DISABLE_TELEMETRY: 'true',
  AWS_EC2_METADATA_DISABLED: 'true',
  AZUREML_CURRENT_CLOUD: 'AzureCloud',
  AZURE_TOKEN_CREDENTIALS: 'EnvironmentCredential',
  NO_GCE_CHECK: 'true',
  ...Object.fromEntries(
    Object.entries({ http_proxy: trap.url, https_proxy: trap.url, no_proxy: '127.0.0.1' }).flatMap(
      ([name, value]) => [
        [name, value],
        [name.toUpperCase(), value],
      ],
    ),
  ),
})

/** Whether the request has a valid AWS Signature Version 4 for this service. */
export function isSigned({ method, url, headers, body }: Request, service: string, secret: string): boolean {
  const pattern = /Credential=[^/]+\/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)/
  const [, scope = '', names = '', signature] = pattern.exec(headers.authorization ?? '') ?? []
  const hash = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex')
  const [path, query = ''] = url.split('?')
  const lines = names.split(';').map((name) => `${name}:${String(headers[name])}\n`)
  const sorted = query.split('&').toSorted().join('&')
  const canonical = [method, path, sorted, lines.join(''), names, hash(body)].join('\n')
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, hash(canonical)].join('\n')
  const signed = [...scope.split('/'), text].reduce(
    (key, part) => createHmac('sha256', key).update(part).digest(),
    Buffer.from(`AWS4${secret}`),
  )
  return scope.split('/')[2] === service && signed.toString('hex') === signature
}

export async function createExperiment(server: string, name: string, root: string): Promise<void> {
  const body = Buffer.from(JSON.stringify({ name, artifact_location: root }))
  const request = { method: 'POST', url: '', headers: {}, body }
  const [status, text] = await forward(`${server}/api/2.0/mlflow/experiments/create`, request)
  if (status !== 200) throw new Error(text)
}

const TRAINER = `
import os, pathlib, time, rankzero
run = rankzero.init(capture=True)
print("training")
step = 0
while step < 5 or os.path.exists("hold"):
    run.log({"loss": 1 / (step + 1)}, step=step)
    step += 1
    time.sleep(0.1)
if "NO_FILES" not in os.environ:
    pathlib.Path("net/part").mkdir(parents=True, exist_ok=True)
    pathlib.Path("net/part/ü b.pt").write_bytes(b"0123456" * int(os.environ.get("REPEATS", 1)))
    pathlib.Path("net/empty").touch()
    run.artifact("net", "net", type="weights").wait(200)
`

/** The files of that job below its artifact root, but for output.txt. */
export const FILES = { 'versions/net/1/part/ü b.pt': '0123456', 'versions/net/1/empty': '' }

/** Arguments of a run that logs five steps, and more while the file `hold` exists, and then files. */
export function job(place: Place, python: string, project: string): string[] {
  writeFileSync(join(place.root, 'train.py'), TRAINER)
  return [
    'run',
    '--backend',
    'mlflow',
    '--project',
    project,
    '--exit-timeout',
    '240',
    '--',
    python,
    'train.py',
  ]
}
