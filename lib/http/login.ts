/** The credentials of one client, which are read again when the server refuses them. */
import { isDeepStrictEqual } from 'node:util'
import { HTTP_OLD_SECRETS_MAX } from './limits.ts'

export type Secret = readonly [secret: string, instead: string]

export interface Credentials {
  /** Sent with each request; lower-case names. */
  headers?: Readonly<Record<string, string>>
  /** What no response, message or log may repeat, each with its replacement. */
  secrets?: readonly Secret[]
}

export interface LoginOptions extends Credentials {
  /**
   * Called after a 401 or 403. Its result replaces `headers`, and if they differ, the refused request is sent
   * once more. Null keeps the current credentials.
   */
  renew?: (() => Promise<Credentials | null>) | undefined
}

export class Login {
  headers: Readonly<Record<string, string>>
  /** Newest first. A server may still repeat an earlier one. */
  secrets: readonly Secret[]
  readonly #renew: LoginOptions['renew']
  #renewing: Promise<void> | null = null

  constructor({ headers = {}, secrets = [], renew }: LoginOptions) {
    this.headers = headers
    this.secrets = secrets
    this.#renew = renew
  }

  /** Whether there are other headers now than the `refused` ones. Concurrent requests share one renewal. */
  async replace(refused: Login['headers']): Promise<boolean> {
    if (this.headers === refused) {
      this.#renewing ??= this.#read().finally(() => {
        this.#renewing = null
      })
      await this.#renewing
    }
    return this.headers !== refused
  }

  async #read(): Promise<void> {
    const fresh = await this.#renew?.().catch(() => null)
    if (!fresh || isDeepStrictEqual(fresh.headers ?? {}, this.headers)) return
    this.headers = fresh.headers ?? {}
    this.secrets = [...(fresh.secrets ?? []), ...this.secrets.slice(0, HTTP_OLD_SECRETS_MAX)]
  }
}
