/** TLS and SASL options for the Kafka client, from the settings. */
import type { ConnectionOptions } from 'node:tls'
import { callbackify } from 'node:util'
import type {
  SASLCustomAuthenticator,
  SASLOptions,
  saslAuthenticateV2,
  saslOAuthBearer,
} from '@platformatic/kafka'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import type { Key, Keys } from '../../config/keys.ts'
import type { BackendSettings } from '../../config/settings.ts'
import { tlsOf } from '../../http/tls.ts'
import { KAFKA_SESSION_MS_MAX } from './limits.ts'

/** What this process logs in with. */
export interface KafkaAccess {
  keys: Pick<Keys, 'kafkaPassword' | 'kafkaToken'>
  settings: BackendSettings
}

export const usesTls = ({ settings }: KafkaAccess): boolean =>
  settings.kafkaTls || settings.kafkaClientCert !== null

/** A token without a user name selects OAUTHBEARER. Null: no SASL login. */
export function mechanismOf({
  keys: { kafkaToken },
  settings,
}: KafkaAccess): BackendSettings['kafkaMechanism'] | null {
  if (settings.kafkaUser !== null || settings.kafkaMechanism === 'oauthbearer') return settings.kafkaMechanism
  return 'why' in kafkaToken || kafkaToken.value !== '' ? 'oauthbearer' : null
}

function valueOf(key: Key): string {
  if ('why' in key) throw new RankzeroError('CONFIG', key.why, 'correct the Kafka credential or its source')
  return key.value
}

/** Reads the files on each call, so that a reconnect uses a renewed certificate. @throws RankzeroError */
export function kafkaTlsOf(access: KafkaAccess): ConnectionOptions | undefined {
  const { caBundle, kafkaClientCert: cert, kafkaClientKey: key } = access.settings
  if (!usesTls(access) && key === null) return undefined
  try {
    return tlsOf({ cert, key }, caBundle)
  } catch (error) {
    throw new RankzeroError(
      'CONFIG',
      messageOf(error),
      'check RANKZERO_KAFKA_CLIENT_CERT, RANKZERO_KAFKA_CLIENT_KEY and RANKZERO_CA_BUNDLE',
    )
  }
}

/** @throws RankzeroError CONFIG: a credential is missing. */
export function saslOf(access: KafkaAccess, oauth: typeof saslOAuthBearer): SASLOptions | undefined {
  const mechanism = mechanismOf(access)
  if (mechanism === null) return undefined
  if (mechanism === 'oauthbearer')
    return { mechanism: 'OAUTHBEARER', authenticate: bearerLogin(access, oauth) }
  const password = valueOf(access.keys.kafkaPassword)
  if (password === '') {
    throw new RankzeroError('CONFIG', 'a Kafka user is set without a password', 'set RANKZERO_KAFKA_PASSWORD')
  }
  const name = mechanism.toUpperCase() as Uppercase<typeof mechanism>
  return { mechanism: name, username: access.settings.kafkaUser ?? '', password }
}

function extensionsOf(pairs: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const [, name, value] = /^([A-Za-z]+)=([ -~]+)$/.exec(pair) ?? []
      if (name !== undefined && value !== undefined) return [name, value]
      throw new RankzeroError(
        'CONFIG',
        `RANKZERO_KAFKA_OAUTH_EXTENSIONS contains '${pair}'`,
        'use NAME=VALUE pairs',
      )
    }),
  )
}

/** Runs for each new connection and each re-authentication, and reads the token again every time. */
function bearerLogin(
  { keys: { kafkaToken }, settings }: KafkaAccess,
  oauth: typeof saslOAuthBearer,
): SASLCustomAuthenticator {
  if ('value' in kafkaToken && kafkaToken.value === '') {
    throw new RankzeroError(
      'CONFIG',
      'the Kafka mechanism is oauthbearer, but no token is set',
      'set RANKZERO_KAFKA_TOKEN, or kafkaToken in the configuration file',
    )
  }
  const extensions = extensionsOf(settings.kafkaOauthExtensions ?? [])
  return (_mechanism, connection, api, _user, _password, _token, done) => {
    const login = async (): Promise<saslAuthenticateV2.SaslAuthenticateResponse> => {
      const token = valueOf((await kafkaToken.reread?.()) ?? kafkaToken)
      const response = await oauth.authenticate(api, connection, token, extensions)
      // RFC 7628 reports a rejected token in a successful response, which the library takes for a login.
      if (response.authBytes.length > 0 && isRejection(response.authBytes.toString())) {
        const reason = response.authBytes.toString().replaceAll(token, '(the token)')
        throw Object.assign(new Error(`the broker rejected the token: ${reason}`), {
          apiId: 'SASL_AUTHENTICATION_FAILED',
        })
      }
      return {
        ...response,
        sessionLifetimeMs: BigInt(Math.min(Number(response.sessionLifetimeMs), KAFKA_SESSION_MS_MAX)),
      }
    }
    callbackify(login)(done)
  }
}

/** Amazon MSK also sends JSON after a successful login, but without a status. */
const isRejection = (text: string): boolean => /"status"\s*:/.test(text)
