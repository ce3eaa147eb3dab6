/**
 * A real S3 server on loopback: the Versity S3 Gateway. It checks signatures, checksums and conditions, and
 * keeps each object as the file `<data>/<bucket>/<key>`. The first start builds it into .cache/.
 * MinIO, from conda-forge, can take its place.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { vi } from 'vitest'
import { openBucket, type Bucket } from '../../lib/s3/index.ts'
import { freePort } from '../backend/servers.ts'
import { CACHE, goDirectory } from './go.ts'
import { exclusive } from '../setup/exclusive.ts'

const VERSION = 'v1.8.0'
const HOME = join(CACHE, `versitygw-${VERSION}`)
const PROGRAM = join(HOME, 'versitygw')
const [KEY, SECRET] = ['lab-key', 'lab-secret-5f1c']

function install(): void {
  if (existsSync(PROGRAM)) return
  const PATH = `${goDirectory()}${process.env['PATH']}`
  execFileSync('go', ['install', `github.com/versity/versitygw/cmd/versitygw@${VERSION}`],
    { env: { ...process.env, PATH, GOBIN: HOME, CGO_ENABLED: '0' }, stdio: 'pipe', timeout: 900_000 })
}

/** Call it in `beforeAll` if a test starts the server: the first build can outlast a test's timeout. */
export const installVersity = (): Promise<void> => exclusive(HOME, install)

/** Installs a package of conda-forge into .cache/ if it is not there, and returns its program. */
export function condaProgram(name: string, version: string, program: string): string {
  const prefix = join(CACHE, `${name}-${version}`)
  const path = join(prefix, 'bin', program)
  if (!existsSync(path)) {
    execFileSync('micromamba', ['create', '-y', '-p', prefix, '-c', 'conda-forge', `${name}=${version}`])
  }
  return path
}

export async function minioProgram(): Promise<string> {
  let program = ''
  await exclusive(join(CACHE, 'minio'), () => {
    program = condaProgram('minio-server', '2025.01.20.14.49.07', 'minio')
  })
  return program
}

export type S3Kind = 'versitygw' | 'minio'

export class S3Server {
  readonly data: string
  private port = 0
  private child: ChildProcess | null = null
  private readonly kind: S3Kind

  constructor(dir: string, kind: S3Kind = 'versitygw') {
    this.kind = kind
    this.data = join(dir, 's3-data')
  }

  get url(): string { return `http://127.0.0.1:${this.port}` }

  /** The variables that lead a client to this server, whatever the machine has configured. */
  get env(): Record<string, string> {
    return {
      AWS_ENDPOINT_URL_S3: this.url, AWS_ACCESS_KEY_ID: KEY, AWS_SECRET_ACCESS_KEY: SECRET,
      AWS_SESSION_TOKEN: '', AWS_PROFILE: 'default', AWS_REGION: 'us-east-1', no_proxy: '127.0.0.1',
      AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
      AWS_EC2_METADATA_DISABLED: 'true',
    }
  }

  /** After `kill`, it starts again with the same port and data. */
  async start(): Promise<this> {
    this.port ||= await freePort()
    mkdirSync(this.data, { recursive: true })
    await (this.kind === 'minio' ? this.startMinio() : this.startVersity())
    return this
  }

  private async startVersity(): Promise<void> {
    await installVersity()
    const argv = ['--quiet', '--port', `127.0.0.1:${this.port}`, 'posix', this.data]
    const env = { PATH: process.env['PATH'], ROOT_ACCESS_KEY: KEY, ROOT_SECRET_KEY: SECRET }
    this.child = spawn(PROGRAM, argv, { env, stdio: ['ignore', 'ignore', 'inherit'] })
    await vi.waitFor(() => fetch(this.url), { timeout: 60_000 })
  }

  private async startMinio(): Promise<void> {
    const program = await minioProgram()
    const env = {
      HOME: join(this.data, '..'), MINIO_ROOT_USER: KEY, MINIO_ROOT_PASSWORD: SECRET, MINIO_BROWSER: 'off',
      // It would ask its makers for a newer version.
      MINIO_UPDATE: 'off',
    }
    const argv = ['server', '--quiet', '--address', `127.0.0.1:${this.port}`, this.data]
    this.child = spawn(program, argv, { env: { ...env, PATH: process.env['PATH'] }, stdio: 'ignore' })
    // Not vi.waitFor, because test/released/record.js runs outside of vitest.
    const isReady = (): Promise<boolean> =>
      fetch(`${this.url}/minio/health/cluster`).then(({ ok }) => ok, () => false)
    for (const deadline = performance.now() + 60_000; !(await isReady()); await sleep(50)) {
      if (performance.now() > deadline) throw new Error('MinIO was not ready within 60 s')
    }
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
