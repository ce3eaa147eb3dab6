/**
 * Backend kafka: what the ledger takes goes to a topic as it came, and `rankzero relay` makes the run of it
 * again, elsewhere.
 *
 * In: entries in order. Out: messages, in order within a partition. Invariants: all of a run, or of one part
 * of it, is in one partition, chosen once; what is sent again after a lost answer has the same key and the
 * same bytes, and who reads it knows it by instance and seq: at least once here, exactly once there.
 */
import type { Producer } from '@platformatic/kafka'
import { wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { KAFKA_AGE_MS, KAFKA_BATCH_BYTES, KAFKA_BATCH_ENTRIES, KAFKA_TRIES } from './limits.ts'
import { crc32 } from '../../base/crc32.ts'
import type { Backend, BackendPlace, Cursor, Outcome, SessionFacts } from '../port.ts'
import { BROKERS_VARIABLE, brokersOf, Cluster } from './client.ts'
import { encodeEntry, HEADER, messagesOf, overMessage, type Message } from './core-message.ts'
import { explain, hasCode, KafkaFailure } from './failure.ts'
import type { KafkaAccess } from './login.ts'
import { ensureTopic } from './topic.ts'

export function kafkaBackend(place: BackendPlace, access: KafkaAccess): Backend {
  const { run = '', topic = '' } = place
  const parts = Number(place['parts'] ?? 1)
  const sender = new Sender(place, access)
  let session: SessionFacts = { project: null, name: null, key: null }
  return {
    name: 'kafka',
    rows: null,
    announce() {},
    status({ project, name, key }) {
      session = { project, name, key }
      return true
    },
    use: () => ({ fault: '', warning: '', calls: null, link: sender.isOpen ? `kafka topic ${topic}` : null }),
    entries: {
      can: {
        rowsMax: KAFKA_BATCH_ENTRIES, bytesMax: KAFKA_BATCH_BYTES, ageMs: KAFKA_AGE_MS, amends: true,
        eager: true, parts,
      },
      encode: (entry) => ({ data: encodeEntry(run, entry), values: 1 }),
      pack: (each) => Buffer.concat(each),
      open: (cursor) => sender.open(cursor),
      write: (bytes, signal) => sender.send(messagesOf(bytes), signal),
      end: (status, signal) => sender.send(
        Array.from({ length: parts }, (_, part) => overMessage(run, part, parts, session, wallMs(), status)),
        signal),
    },
    close: () => { sender.close() },
  }
}

/** Until somebody does what it says. */
const stuck = (message: string): Outcome => ({ is: 'later', stuck: true, message })

/** `unsure`: the call may have stored messages. */
function outcomeOf(error: unknown, is: 'later' | 'unsure'): Outcome {
  const message = explain(error)
  if (error instanceof RankzeroError) return stuck(message)
  const isLasting = error instanceof KafkaFailure && (error.isDenied || error.isUnsupported)
  return isLasting || hasCode(error, 'POLICY_VIOLATION', 'INVALID_TOPIC_EXCEPTION')
    ? { is: 'later', stuck: 'again', message } : { is, message }
}

class Sender {
  readonly #place: BackendPlace
  readonly #access: KafkaAccess
  #link: { cluster: Cluster; producer: Producer } | null = null
  /** The message that the topic refused as too large. A retry starts there instead of repeating the batch. */
  #oversized: Message | null = null
  /** Partitions of the topic, and which of them has the first part. */
  #partitions = 1
  #first = 0
  #servers = ''

  constructor(place: BackendPlace, access: KafkaAccess) {
    this.#place = place
    this.#access = access
  }

  get isOpen(): boolean {
    return this.#link !== null
  }

  async open(cursor: Cursor): Promise<Outcome> {
    const { servers = '', topic = '', run = '', parts = '1' } = this.#place
    this.close()
    const known = cursor as { partitions: number; first: number; servers?: string } | null
    // Until something is delivered, `sync` follows a corrected address. Then the run stays where it is.
    const configured = this.#access.settings.kafkaBrokers?.join(',') ?? ''
    this.#servers = known === null ? configured || servers : known.servers ?? (servers || configured)
    const brokers = brokersOf(this.#servers)
    if (brokers.length === 0) {
      return stuck(`no Kafka brokers are configured: set ${BROKERS_VARIABLE}=HOST:9092`)
    }
    let cluster: Cluster | undefined
    try {
      cluster = new Cluster(brokers, this.#access)
      const partitions = await ensureTopic(cluster, topic, Number(parts))
      if (partitions < Number(parts)) {
        return stuck(`topic ${topic} has ${partitions} partitions, but the run needs ${parts}: add `
          + 'partitions to the topic')
      }
      // A topic that has grown meanwhile must not take the rest of a run elsewhere.
      this.#partitions = known?.partitions ?? partitions
      this.#first = known?.first ?? crc32(Buffer.from(run)) % partitions
      this.#connect()
      return { is: 'done' }
    } catch (error) {
      return outcomeOf(error, 'later')
    } finally {
      cluster?.close()
    }
  }

  /** One request at a time keeps the order. A retry can repeat messages, which the relay skips. */
  #connect(): { cluster: Cluster; producer: Producer } {
    if (this.#link === null) {
      const cluster = new Cluster(brokersOf(this.#servers), this.#access)
      this.#link = { cluster, producer: cluster.producer(KAFKA_TRIES) }
    }
    return this.#link
  }

  async send(messages: readonly Message[], signal: AbortSignal): Promise<Outcome> {
    const given = (): void => { this.close() }
    signal.addEventListener('abort', given, { once: true })
    try {
      const from = messages.findIndex((message) => isSame(message, this.#oversized))
      const oversized = await this.#produce(messages.slice(Math.max(0, from)), signal)
      this.#oversized = oversized
      const cursor = { partitions: this.#partitions, first: this.#first, servers: this.#servers }
      if (oversized === null) return { is: 'done', cursor }
      return stuck(`a message of ${oversized.value.length + oversized.about.length} bytes is too large for `
        + `topic ${this.#place['topic']}, so it and all later ones stay pending: raise the topic's `
        + 'max.message.bytes')
    } catch (error) {
      this.close()
      return outcomeOf(error, 'unsure')
    } finally {
      signal.removeEventListener('abort', given)
    }
  }

  /** Halves a batch that exceeds the topic's limit. Returns the first message that exceeds it alone. */
  async #produce(messages: readonly Message[], signal: AbortSignal): Promise<Message | null> {
    signal.throwIfAborted()
    const { cluster, producer } = this.#connect()
    const { topic = '' } = this.#place
    try {
      await cluster.call(() => producer.send({
        acks: -1, compression: 'gzip',
        messages: messages.map(({ part, key, about, value }) => ({
          topic, partition: (this.#first + part) % this.#partitions, key: Buffer.from(key),
          value: Buffer.from(value), headers: new Map([[Buffer.from(HEADER), Buffer.from(about)]]),
        })),
      }))
      return null
    } catch (error) {
      if (!hasCode(error, 'MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE')) throw error
    }
    if (messages.length === 1) return messages[0]!
    const half = Math.ceil(messages.length / 2)
    return await this.#produce(messages.slice(0, half), signal) ?? this.#produce(messages.slice(half), signal)
  }

  close(): void {
    this.#link?.cluster.close()
    this.#link = null
  }
}

const isSame = (one: Message, other: Message | null): boolean =>
  one.key === other?.key && one.about === other.about && Buffer.compare(one.value, other.value) === 0
