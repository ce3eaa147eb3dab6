/** Connections to a Kafka cluster. After a failed call, callers close the cluster and open a new one. */
import { createRequire } from 'node:module'
import { isIP } from 'node:net'
import type * as Kafka from '@platformatic/kafka'
import { RankzeroError } from '../../base/errors.ts'
import { ownFile } from '../../base/package.ts'
import { KEY_COMMAND_MS } from '../../config/limits.ts'
import { failureOf, KafkaFailure } from './failure.ts'
import { KAFKA_ANSWER_MS, KAFKA_CALL_MS, KAFKA_CONNECT_MS, KAFKA_RETRY_MS } from './limits.ts'
import { kafkaTlsOf, mechanismOf, saslOf, type KafkaAccess } from './login.ts'

export const BROKERS_VARIABLE = 'RANKZERO_KAFKA_BROKERS'
export const DEFAULT_PORT = 9092

/** What library.js exports. */
type Library = Pick<typeof Kafka, 'Admin' | 'Consumer' | 'NetworkError' | 'Producer' | 'saslOAuthBearer'>
type Client = Kafka.Admin | Kafka.Consumer | Kafka.Producer

export interface Topic {
  id: string
  /** The node ID of each partition's leader. */
  leaders: number[]
}

/** Loaded on first use, because most runs do not need it. */
function loadLibrary(): Library {
  const path = ownFile('dist/kafka/index.cjs')
  try {
    return createRequire(path)(path) as Library
  } catch (cause) {
    throw new RankzeroError('USAGE', `cannot load the Kafka client from ${path}`, 'reinstall rankzero',
      { cause })
  }
}

/** `host:port,…`, also without the port. */
export const brokersOf = (text: string): string[] => text.split(',').map((one) => one.trim())
  .filter((one) => one !== '').map((one) => /:\d+$/.test(one) ? one : `${one}:${DEFAULT_PORT}`)

function addressOf(broker: string): Kafka.Broker {
  const [, host, port] = /^\[?([^/]+?)\]?:(\d+)$/.exec(broker) ?? []
  if (host !== undefined && Number(port) < 2 ** 16) return { host, port: Number(port) }
  throw new RankzeroError('CONFIG', `'${broker}' is not a broker address`,
    `set ${BROKERS_VARIABLE}=HOST:9092`)
}

export class Cluster {
  readonly #library = loadLibrary()
  readonly #options: Kafka.BaseOptions
  readonly #clients: Client[] = []
  readonly #connections = new Set<Kafka.Connection>()
  #socketError: unknown = null

  /** Connects only when a client is used. @throws RankzeroError: the settings cannot work. */
  constructor(brokers: readonly string[], access: KafkaAccess) {
    const bootstrapBrokers = brokers.map(addressOf)
    const tls = kafkaTlsOf(access)
    this.#options = {
      clientId: 'rankzero', bootstrapBrokers, tls, sasl: saslOf(access, this.#library.saslOAuthBearer),
      // Hosted clusters route by SNI, which must not be an IP address.
      tlsServerName: tls !== undefined && bootstrapBrokers.every(({ host }) => isIP(host) === 0),
      // This timeout includes the login, and so the command that prints a token.
      connectTimeout: KAFKA_CONNECT_MS + (mechanismOf(access) === 'oauthbearer' ? KEY_COMMAND_MS : 0),
      requestTimeout: KAFKA_ANSWER_MS, retries: 0, retryDelay: KAFKA_RETRY_MS,
    }
  }

  admin(retries = 0): Kafka.Admin {
    return this.#adopt(new this.#library.Admin({ ...this.#options, retries }))
  }

  producer(retries: number): Kafka.Producer {
    return this.#adopt(new this.#library.Producer({ ...this.#options, retries }))
  }

  /** It never joins `groupId`, and commits offsets as a standalone consumer. */
  consumer(groupId: string): Kafka.Consumer {
    const consumer = new this.#library.Consumer({ ...this.#options, groupId })
    return this.#adopt(Object.assign(consumer, { generationId: -1, memberId: '' }))
  }

  /** Awaits a call of the library, which can otherwise wait forever. @throws KafkaFailure, RankzeroError */
  async call<T>(work: () => Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<never>((_, fail) => {
      const giveUp = (): void => { fail(new Error(`no response within ${KAFKA_CALL_MS / 1000} s`)) }
      timer = setTimeout(giveUp, KAFKA_CALL_MS).unref()
    })
    try {
      return await Promise.race([work(), timeout])
    } catch (error) {
      throw failureOf(error, this.#socketError)
    } finally {
      clearTimeout(timer)
    }
  }

  /** Null: the topic does not exist. */
  async topic(client: Client, name: string): Promise<Topic | null> {
    try {
      const { topics } = await this.call(() => client.metadata({ topics: [name], forceUpdate: true }))
      const found = topics.get(name)
      if (found === undefined) return null
      return { id: found.id, leaders: found.partitions.map(({ leader }) => leader) }
    } catch (error) {
      if (error instanceof KafkaFailure && error.message.startsWith('Unknown topic ')) return null
      throw error
    }
  }

  /** Calls in progress fail. */
  close(): void {
    for (const client of this.#clients.splice(0)) client.close().catch(() => {})
    // The library first waits for unsent data, which a dead broker never takes.
    for (const connection of this.#connections) connection.socket?.destroy()
  }

  /** Guards against the library's uncaught exceptions, which would end the aggregator. */
  #adopt<T extends Client>(client: T): T {
    const pool = client.connections
    pool.on('connecting', ({ connection }) => {
      this.#connections.add(connection)
      // The pool listens only for the first error of a connection.
      connection.on('error', (error) => { this.#socketError = error })
      connection.once('close', () => {
        this.#connections.delete(connection)
        // Stops its re-authentication timer.
        connection.close(() => {})
      })
    })
    // A leader or coordinator that has just left the cluster is looked up as undefined.
    const get = pool.get.bind(pool)
    pool.get = ((broker: Kafka.Broker | undefined, done: Kafka.CallbackWithPromise<Kafka.Connection>) => {
      if (broker === undefined) done(new this.#library.NetworkError('the broker has left the cluster'))
      else get(broker, done)
    }) as typeof pool.get
    this.#clients.push(client)
    return client
  }
}
