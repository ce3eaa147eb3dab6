/** The one place that knows kafkajs: how brokers are reached, and what they say when something is wrong. */
import type { Kafka, SASLOptions } from 'kafkajs'
import type { Key } from '../../config/keys.ts'
import type { BackendSettings } from '../../config/settings.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { trustOf } from '../../http/proxy.ts'
import { KAFKA_ANSWER_MS, KAFKA_CONNECT_MS, KAFKA_TRIES } from './limits.ts'

export const BROKERS_VARIABLE = 'RANKZERO_KAFKA_BROKERS'
export const DEFAULT_PORT = 9092

/** What this process needs to be let in. */
export interface KafkaAccess {
  password: Key
  settings: Pick<BackendSettings, 'kafkaTls' | 'kafkaUser' | 'kafkaMechanism' | 'caBundle'>
}

type Library = typeof import('kafkajs')

/** Loaded when it is used: most runs need none. @throws RankzeroError USAGE: it was left out. */
export async function loadKafka(): Promise<Library> {
  hush()
  try {
    const library = await import('kafkajs')
    return (library as Library & { default?: Library }).default ?? library
  } catch (cause) {
    throw new RankzeroError('USAGE', 'the Kafka client is not installed',
      'run npm install kafkajs@2.2.4 where rankzero is installed; --omit=optional skips it', { cause })
  }
}

let isHushed = false

/** Node 24 warns of pauses that kafkajs reckons to be over already, which does no harm. */
function hush(): void {
  if (isHushed) return
  isHushed = true
  const listeners = process.listeners('warning')
  process.removeAllListeners('warning')
  process.on('warning', (warning) => {
    if (warning.name === 'TimeoutNegativeWarning') return
    for (const tell of listeners) tell.call(process, warning)
  })
}

/** `host:port,…`, also without the port. */
export const brokersOf = (text: string): string[] => text.split(',').map((one) => one.trim())
  .filter((one) => one !== '').map((one) => /:\d+$/.test(one) ? one : `${one}:${DEFAULT_PORT}`)

/** `report`: the last word of the client's own log, for who wants to know why something takes long. */
export async function openKafka(
  brokers: readonly string[], { password, settings }: KafkaAccess, report: (line: string) => void = () => {},
): Promise<Kafka> {
  const { Kafka, logLevel } = await loadKafka()
  const { kafkaTls, kafkaUser, kafkaMechanism: mechanism, caBundle } = settings
  if (kafkaUser !== null && 'why' in password) throw new RankzeroError('CONFIG', password.why, 'set it')
  const word = 'value' in password ? password.value : ''
  const sasl = { mechanism, username: kafkaUser, password: word } as SASLOptions
  return new Kafka({
    clientId: 'rankzero', brokers: [...brokers], ...kafkaUser === null ? {} : { sasl },
    ssl: kafkaTls ? { ...caBundle === null ? {} : trustOf(caBundle, process.env) } : false,
    connectionTimeout: KAFKA_CONNECT_MS, authenticationTimeout: KAFKA_ANSWER_MS,
    requestTimeout: KAFKA_ANSWER_MS,
    retry: { retries: KAFKA_TRIES, initialRetryTime: 200, maxRetryTime: 2000 },
    logLevel: logLevel.ERROR,
    logCreator: () => ({ log: { message, ...more } }) => {
      const { error } = more as { error?: string }
      report(withoutKeys(error === undefined ? message : `${message}: ${error}`, word))
    },
  })
}

const withoutKeys = (text: string, word: string): string =>
  word === '' ? text : text.replaceAll(word, '(the password)')

/** What a broker, or the way there, said last; kafkajs wraps it in how often it has tried. */
export function whyOf(error: unknown): { name: string; message: string } {
  if (error instanceof RankzeroError) {
    return { name: error.code, message: `${error.message}: ${error.remedy}` }
  }
  let one = error as { cause?: unknown; type?: string; name?: string; message?: string }
  while (one?.cause instanceof Error && one.name !== 'KafkaJSProtocolError') one = one.cause
  return { name: one?.type ?? one?.name ?? '', message: messageOf(one).replace(/\s+/g, ' ') }
}
