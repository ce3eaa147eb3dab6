/** Uploads with the artifact repositories of MLflow's own client: buckets, Databricks, plug-ins. */
import { rmSync } from 'node:fs'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { errnoOf, messageOf } from '../../../base/errors.ts'
import type { Failure } from '../../../http/core-answer.ts'
import type { Connect, HttpClient, HttpRequest, WholeAnswer } from '../../../http/index.ts'
import { HTTP_RATE_MIN } from '../../../http/limits.ts'
import type { Json } from '../../core-json.ts'
import type { Outcome } from '../../port.ts'
import type { Bridge } from '../../python-client/bridge.ts'
import { callWhenReady } from '../client/transport.ts'
import type { MlflowRun } from '../run.ts'
import { STORE_RESPONSE_MS, STORE_WAIT_MS_MAX } from './limits.ts'
import type { Source, Transfer } from './port.ts'

export class ClientStore {
  private readonly run: MlflowRun
  private readonly bridge: Bridge
  /** Limits the time of each upload, logs it and obeys the run key's lock. */
  private readonly http: HttpClient
  /** The client takes a file's name from its path, so each file gets a link of that name in here. */
  private readonly staging: string

  /** `dir`: the run directory. */
  constructor(run: MlflowRun, bridge: Bridge, connect: Connect, dir: string) {
    this.run = run
    this.bridge = bridge
    this.http = connect({ server: run.server, exchange: (request, signal) => this.exchange(request, signal) })
    this.staging = resolve(dir, 'mlflow-uploads')
  }

  /** Why the client cannot upload; null if it can. */
  ready(): Promise<Failure | null> {
    return this.bridge.ready()
  }

  async put(transfer: Transfer): Promise<Outcome> {
    await mkdir(this.staging, { recursive: true })
    const folder = await mkdtemp(`${this.staging}/`)
    try {
      const file = join(folder, basename(transfer.path))
      await stage(transfer.source, file)
      return await this.upload(file, transfer)
    } catch (error) {
      if (errnoOf(error) !== 'ENAMETOOLONG') throw error
      return { is: 'refused', message: `mlflow upload of ${transfer.path}: ${messageOf(error)}` }
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }

  close(): void {
    this.bridge.close()
    rmSync(this.staging, { recursive: true, force: true })
  }

  private async upload(file: string, { holder, path, source, signal }: Transfer): Promise<Outcome> {
    const request: HttpRequest = {
      method: 'PUT',
      path: `/${path}`,
      body: JSON.stringify({ root: holder.root, file, folder: path.includes('/') ? dirname(path) : '' }),
      patienceMs: Math.min(STORE_RESPONSE_MS + source.length / HTTP_RATE_MIN, STORE_WAIT_MS_MAX),
    }
    const call = (): Promise<WholeAnswer | Failure> => callWhenReady(this.bridge, this.http, request, signal)
    const { outcome } = await this.run.send(request, `upload of ${path}`, signal, { call })
    if (outcome.is !== 'done') await this.bridge.dropStaleKeys()
    return outcome
  }

  private async exchange({ body }: HttpRequest, signal: AbortSignal): Promise<WholeAnswer | Failure> {
    const reply = await this.bridge.ask('upload', JSON.parse(body as string) as Json, signal)
    if ('error' in reply && reply.error.kind !== 'invalid') return this.bridge.failureOf(reply.error)
    const [status, text] = 'error' in reply ? [400, reply.error.message] : [200, '']
    return { status, text, headers: {}, body: null, bytes: Buffer.from(text) }
  }
}

async function stage({ file, chunks }: Source, path: string): Promise<void> {
  if (file === undefined) return writeFile(path, chunks())
  // Reading verifies the file. The client reports no progress, so it then counts as awaiting the response.
  await finished(Readable.from(chunks()).resume())
  await symlink(resolve(file), path)
}
