/** A real S3 server behind a proxy that counts and disturbs calls, and machines that use it. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished } from 'vitest'
import { keep, type NewVersion } from '../../lib/artifact/registry.ts'
import { RemoteArtifacts } from '../../lib/reader/artifacts/remote.ts'
import type { Bucket } from '../../lib/s3/index.ts'
import { said } from '../artifact/kit.ts'
import { filesIn, withRegistry } from '../artifact/versions.ts'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { Place, type Started } from '../scenario/harness.ts'
import { S3Server, type S3Kind } from './s3-server.ts'

export const URI = 's3://models/team'

export interface Call {
  /** The method and the path with its query. */
  line: string
  headers: IncomingMessage['headers']
  body: Buffer
}

export class Lab {
  readonly root = new Place()
  readonly server: S3Server
  bucket!: Bucket
  /** The blobs and parts that the server has been sent. */
  readonly uploads: { what: string; bytes: number }[] = []
  /** Sees each call before the server does, and may change or delay it. With `true`, it is dropped. */
  before: (call: Call) => unknown = () => false
  /** Sees each call after the server has answered. With `true`, the answer breaks off in its middle. */
  after: (call: Call) => unknown = () => false
  /** A status with which the proxy itself answers a call, or null to pass it on. */
  answer: (call: Call) => number | null = () => null
  /** Added to every answer. */
  headers: Record<string, string> = {}
  /** Calls that have not ended yet. */
  busy = 0
  private readonly places = [this.root]
  private readonly proxy = createServer((asked, answer) => {
    this.busy++
    void this.pass(asked, answer).catch(() => answer.destroy()).finally(() => this.busy--)
  })

  constructor(kind?: S3Kind) {
    this.server = new S3Server(this.root.root, kind)
  }

  /** It is removed when the test ends. With `diskBytes`, the server has a disk of that size. */
  async start(diskBytes?: number): Promise<this> {
    const { data } = this.server
    mkdirSync(data)
    if (diskBytes) execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskBytes}`, 'rz', data])
    onTestFinished(async () => {
      this.proxy.close().closeAllConnections()
      await this.server.kill()
      if (diskBytes) execFileSync('umount', [data])
      for (const place of this.places) place.dispose()
    })
    await this.server.start()
    this.bucket = await this.server.bucket('models')
    await once(this.proxy.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  machine(env: NodeJS.ProcessEnv = {}): Machine {
    const proxy = `http://127.0.0.1:${(this.proxy.address() as AddressInfo).port}`
    const made = new Machine({ ...this.server.env, AWS_ENDPOINT_URL_S3: proxy, RANKZERO_S3_URL: URI, ...env })
    this.places.push(made)
    return made
  }

  blobPath = (digest = ''): string => join(this.server.data, 'models/team/blobs/sha256', digest)

  blobs = (): string[] => readdirSync(this.blobPath())

  sentTwice = (): string[] =>
    this.uploads.map(({ what }) => what).filter((one, i, all) => all.indexOf(one) < i)

  /** The digest of each file that a machine without a store downloads. */
  async fetched(reference: string): Promise<Record<string, string>> {
    const reader = this.machine()
    return filesIn((await reader.remote.get(reference, join(reader.root, 'out'))).out)
  }

  private async pass(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { method, url: path, headers } = asked
    const call = { line: `${method} ${path}`, headers, body: await buffer(asked) }
    if (await this.before(call) === true) throw new Error('dropped')
    const status = this.answer(call)
    if (status !== null) return void answer.writeHead(status, this.headers).end()
    const what = /^PUT .*sha256\/([^&]+)/.exec(call.line)?.[1]
    if (what !== undefined) this.uploads.push({ what, bytes: call.body.length })
    const got = await new Promise<IncomingMessage>((done, fail) => {
      request(this.server.url, { method, path, headers }, done).on('error', fail).end(call.body)
    })
    const body = await buffer(got)
    const isCut = await this.after(call) === true
    if (isCut && body.length === 0) throw new Error('dropped')
    answer.writeHead(got.statusCode!, { ...got.headers, ...this.headers })
    if (isCut) answer.write(body.subarray(0, body.length / 2), () => answer.socket?.end())
    else answer.end(body)
  }
}

export class Machine extends Place {
  readonly remote = new RemoteArtifacts(this.dir, undefined, { env: this.env })
  private step = 0

  /** A directory with files of random bytes, of these sizes. */
  folder(...sizes: number[]): string {
    const path = mkdtempSync(join(this.root, 'files-'))
    for (const [i, size] of sizes.entries()) writeFileSync(join(path, `file-${i}`), randomBytes(size))
    return path
  }

  /** Makes a local version of a directory, and returns the digests of its files. */
  commit(folder: string, more: Partial<NewVersion> = {}): Record<string, string> {
    const files = readdirSync(folder)
      .map((path) => ({ path, rank: 0, ...keep(this.dir, join(folder, path)) }))
    const version = said(files, { step: ++this.step, at: Date.now(), run: this.root.slice(-6), ...more })
    withRegistry(this.dir, (registry) => registry.commit(version))
    return filesIn(folder)
  }

  /** Runs Python statements, which have `run`, with backend s3. */
  job(code: string, env: NodeJS.ProcessEnv = {}): Started {
    const text = `import os, rankzero\nrun = rankzero.init()\n${code}\nrun.end()`
    return this.start(['run', '--backend', 's3', '--', VENV_PYTHON, '-c', text], { ...envOf(this), ...env })
  }

  /** The output of a command that must succeed. */
  async ok(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(words)
    expect(code, stdout + stderr).toBe(0)
    return stdout
  }

  gc = (...words: string[]): Promise<string> => this.ok('artifacts', 'gc', '--remote', URI, ...words)
}
