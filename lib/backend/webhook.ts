/**
 * `webhook`: one POST per change of the run, signed if a secret is set (docs/reference/webhook.md).
 * It gets no rows.
 *
 * At least once, in order, as the same bytes: an event has its id from the ledger, so a repeat is known by
 * it. Time and signature are of the sending, for receivers that refuse what is old.
 */
import { createHmac } from 'node:crypto'
import { wallMs } from '../base/clock.ts'
import { rereaderOf, type Key, type Keys } from '../config/keys.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { isAnswer, type Answer, type Failure } from '../http/core-answer.ts'
import type { Connect, HttpClient } from '../http/index.ts'
import { WEBHOOK_BODY_BYTES_MAX } from './limits.ts'
import { webhookOutcome } from './core-webhook.ts'
import type { Backend, BackendCheck, Outcome } from './port.ts'

/** Hex; of `<timestamp>.<body>`, the timestamp being that of the header: seconds since the epoch. */
const signatureOf = (secret: string, timestamp: string, body: Uint8Array): string =>
  createHmac('sha256', secret).update(`${timestamp}.`).update(body).digest('hex')

const valueOf = (key: Key): string => 'value' in key ? key.value : ''

export function webhookBackend({ webhookUrl, webhookSecret }: Keys, connect: Connect): Backend {
  const wrong = whyUnusable(webhookUrl, webhookSecret)
  const reread = rereaderOf(webhookUrl, webhookSecret)
  const clientOf = (server: string): HttpClient =>
    connect({ server, secrets: [[server, 'the URL of the webhook']] })
  let client = clientOf(valueOf(webhookUrl))
  let secret = valueOf(webhookSecret)

  function call(body: Uint8Array, signal: AbortSignal): Promise<Answer | Failure> {
    const { id } = JSON.parse(Buffer.from(body).toString()) as { id: string }
    const timestamp = `${Math.floor(wallMs() / 1000)}`
    return client.call({
      method: 'POST', path: '', name: 'webhook', body, headers: {
        'content-type': 'application/json', 'rankzero-id': id, 'rankzero-timestamp': timestamp,
        ...secret !== '' && { 'rankzero-signature': `v1=${signatureOf(secret, timestamp, body)}` },
      },
    }, signal)
  }

  /** Whether the URL, which may hold a token, or the secret has changed. */
  function renew([url, key]: readonly [Key, Key]): boolean {
    if (whyUnusable(url, key) !== null) return false
    if (valueOf(url) === client.server && valueOf(key) === secret) return false
    client.close()
    client = clientOf(valueOf(url))
    secret = valueOf(key)
    return true
  }

  async function post(body: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    let got = await call(body, signal)
    if (reread !== undefined && isAnswer(got) && [401, 403].includes(got.status)) {
      got = renew(await reread()) ? await call(body, signal) : { ...got, isRenewable: true }
    }
    return webhookOutcome(got, wallMs(), secret === '')
  }

  const done = { is: 'done' } as const
  return {
    name: 'webhook',
    rows: null,
    announce() {},
    status: () => true,
    events: {
      can: { rowsMax: 1, bytesMax: WEBHOOK_BODY_BYTES_MAX, ageMs: 0, amends: true },
      encode: ({ event }) => ({ data: Buffer.from(JSON.stringify(event)), values: 1 }),
      pack: (parts) => Buffer.concat(parts),
      open: () => Promise.resolve(wrong === null ? done : { is: 'later', message: wrong, stuck: true }),
      write: (body, signal) =>
        wrong === null ? post(body, signal) : Promise.resolve({ is: 'later', message: wrong }),
      end: () => Promise.resolve(done),
    },
    close: () => { client.close() },
  }
}

/** Checks only the settings: a test request would reach the receiver as an event. */
export function checkWebhook({ webhookUrl, webhookSecret }: Keys): BackendCheck {
  const what = whyUnusable(webhookUrl, webhookSecret)
  return { name: 'webhook', facts: {}, findings: what === null ? [] : [{ level: 'error', what, remedy: '' }] }
}

/** In words that do not repeat what may be a secret. Null: both can be used. */
function whyUnusable(url: Key, secret: Key): string | null {
  for (const key of [url, secret]) if ('why' in key) return key.why
  const text = valueOf(url)
  try {
    const { protocol, username, password } = new URL(text)
    if (protocol !== 'http:' && protocol !== 'https:') return 'webhookUrl must use http or https'
    return username === '' && password === '' ? null
      : 'webhookUrl must not contain credentials: receivers should verify the signature instead'
  } catch (error) {
    return `webhookUrl is not a URL (${errnoOf(error) || messageOf(error)})`
  }
}
