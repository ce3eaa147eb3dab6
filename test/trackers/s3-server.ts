/**
 * A real S3 server on loopback: the Versity S3 Gateway. It checks signatures, checksums and conditions, and
 * keeps each object as the file `<data>/<bucket>/<key>`. The first start builds it into .cache/.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { vi } from 'vitest'
import { openBucket, type Bucket } from '../../lib/s3/index.ts'
import { freePort } from '../backend/servers.ts'
import { CACHE, goDirectory } from './go.ts'

const VERSION = 'v1.8.0'
const HOME = join(CACHE, `versitygw-${VERSION}`)
const PROGRAM = join(HOME, 'versitygw')
const [KEY, SECRET] = ['lab-key', 'lab-secret-5f1c']

function install(): void {
  if (existsSync(PROGRAM)) return
  const PATH = `${goDirectory()}${process.env['PATH']}`
  execFileSync('go', ['install', `github.com/versity/versitygw/cmd/versitygw@${VERSION}`],
    { env: { ...process.env, PATH, GOBIN: HOME, CGO_ENABLED: '0' }, stdio: 'pipe' })
}

export class S3Server {
  readonly data: string
  private port = 0
  private child: ChildProcess | null = null

  constructor(dir: string) {
    this.data = join(dir, 's3-data')
  }

  get url(): string { return `http://127.0.0.1:${this.port}` }

  /** The variables that lead a client to this server, whatever the machine has configured. */
  get env(): Record<string, string> {
    return {
      AWS_ENDPOINT_URL_S3: this.url, AWS_ACCESS_KEY_ID: KEY, AWS_SECRET_ACCESS_KEY: SECRET,
      AWS_SESSION_TOKEN: '', AWS_PROFILE: 'default', AWS_REGION: 'us-east-1', no_proxy: '127.0.0.1',
      AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    }
  }

  /** After `kill`, it starts again with the same port and data. */
  async start(): Promise<this> {
    install()
    this.port ||= await freePort()
    mkdirSync(this.data, { recursive: true })
    const argv = ['--quiet', '--port', `127.0.0.1:${this.port}`, 'posix', this.data]
    const env = { PATH: process.env['PATH'], ROOT_ACCESS_KEY: KEY, ROOT_SECRET_KEY: SECRET }
    this.child = spawn(PROGRAM, argv, { env, stdio: ['ignore', 'ignore', 'inherit'] })
    await vi.waitFor(() => fetch(this.url), { timeout: 60_000 })
    return this
  }

  /** Creates a bucket, and resolves to a client of it. */
  async bucket(name: string): Promise<Bucket> {
    const bucket = openBucket(name, this.env)
    await bucket.call({ method: 'PUT', key: '' })
    return bucket
  }

  async kill(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit')
    this.child = null
  }
}
