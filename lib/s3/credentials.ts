/** The credentials of one connection, which are renewed before they expire. */
import { wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { accessOf, type Credentials } from './environment.ts'
import { S3_CREDENTIALS_MS, S3_RENEW_MIN_MS } from './limits.ts'
import type { ClientOf } from './provider-chain.ts'
import type { Env } from './shared-files.ts'

export class CredentialCache {
  /** All that were ever read, each with the words that replace it in messages. */
  readonly secrets: [string, string][] = []
  readonly #env: Env
  readonly #clientOf: ClientOf
  #held: { value: Credentials; renewAt: number } | null = null
  #renewal: Promise<Credentials> | null = null

  constructor(env: Env, clientOf: ClientOf) {
    this.#env = env
    this.#clientOf = clientOf
  }

  /** @throws RankzeroError CONFIG. */
  async get(): Promise<Credentials> {
    if (this.#held !== null && wallMs() < this.#held.renewAt) return this.#held.value
    this.#renewal ??= this.#renew().finally(() => {
      this.#renewal = null
    })
    return this.#renewal
  }

  /** The server has refused these, so the next call asks for new ones. */
  reject(refused: Credentials): void {
    if (this.#held?.value === refused) this.#held.renewAt = 0
  }

  async #renew(): Promise<Credentials> {
    const value = await this.#read().catch((error: unknown) => {
      // An outage of the provider does not matter while the old credentials last.
      const old = this.#held?.value
      if (old?.expiration === undefined || old.expiration.getTime() <= wallMs()) throw error
      return old
    })
    const { secretAccessKey, sessionToken = '', expiration } = value
    if (!this.secrets.some(([secret]) => secret === (sessionToken || secretAccessKey))) {
      this.secrets.push([secretAccessKey, 'the secret key'], [sessionToken, 'the session token'])
    }
    const keepMs = expiration === undefined ? S3_CREDENTIALS_MS : (expiration.getTime() - wallMs()) / 2
    this.#held = { value, renewAt: wallMs() + Math.max(keepMs, S3_RENEW_MIN_MS) }
    return value
  }

  async #read(): Promise<Credentials> {
    const access = await accessOf(this.#env)
    const found =
      typeof access.credentials === 'object'
        ? access.credentials
        : await (await import('./provider-chain.ts')).fromProviderChain(access, this.#clientOf)
    // The error of an invalid header would repeat its value.
    if (/^[ -~]+$/.test(`${found.accessKeyId}${found.sessionToken ?? ''}`)) return found
    throw new RankzeroError(
      'CONFIG',
      `the credentials from ${access.source} contain a line break or a non-ASCII character`,
      'copy the access key ID and the session token again',
    )
  }
}
