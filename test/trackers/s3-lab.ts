/** A real S3 server behind a proxy that counts and disturbs calls, and machines that use it. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { keep, type NewVersion } from '../../lib/artifact/registry.ts'
import { RemoteArtifacts } from '../../lib/reader/artifacts/remote.ts'
import type { Bucket } from '../../lib/s3/index.ts'
import { said } from '../artifact/kit.ts'
import { filesIn, withRegistry } from '../artifact/versions.ts'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { Place, type Started } from '../scenario/harness.ts'
import { S3Proxy } from './s3-proxy.ts'
import { S3Server, type S3Kind } from './s3-server.ts'

export type { Call } from './s3-proxy.ts'

export const URI = 's3://models/team'

export class Lab extends S3Proxy {
  readonly root = new Place()
  readonly server: S3Server
  bucket!: Bucket
  private readonly places = [this.root]

  constructor(kind?: S3Kind) {
    super()
    this.server = new S3Server(this.root.root, kind)
  }

  /** It is removed when the test ends. With `diskBytes`, the server has a disk of that size. */
  async start(diskBytes?: number): Promise<this> {
    const { data } = this.server
    mkdirSync(data)
    if (diskBytes) execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskBytes}`, 'rz', data])
    onTestFinished(async () => {
      this.close()
      await this.server.kill()
      if (diskBytes) execFileSync('umount', [data])
      for (const place of this.places) place.dispose()
    })
    await this.server.start()
    this.bucket = await this.server.bucket('models')
    return this.listen(this.server.url)
  }

  machine(env: NodeJS.ProcessEnv = {}): Machine {
    const own = { AWS_ENDPOINT_URL_S3: this.url, RANKZERO_S3_URL: URI }
    const made = new Machine({ ...this.server.env, ...own, ...env })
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
