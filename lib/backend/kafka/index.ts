/**
 * Backend kafka: what the ledger takes goes to a topic as it came, and `rankzero relay` makes the run of it
 * again, elsewhere.
 *
 * In: entries in order. Out: messages, in order within a partition. Invariants: all of a run, or of one part
 * of it, is in one partition, chosen once; what is sent again after a lost answer has the same key and the
 * same bytes, and who reads it knows it by instance and seq: at least once here, exactly once there.
 */
import type { Admin, Kafka, Producer } from 'kafkajs'
import { wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { FRAME_BYTES_MAX } from '../../wire/limits.ts'
import { KAFKA_AGE_MS, KAFKA_BATCH_BYTES, KAFKA_BATCH_ENTRIES, KAFKA_TRIES } from './limits.ts'
import { crc32 } from '../../base/crc32.ts'
import type { Backend, BackendPlace, Cursor, Outcome, SessionFacts } from '../port.ts'
import { BROKERS_VARIABLE, brokersOf, loadKafka, openKafka, whyOf, type KafkaAccess } from './client.ts'
import { encodeEntry, HEADER, messagesOf, overMessage, type Message } from './core-message.ts'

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

class Sender {
  readonly #place: BackendPlace
  readonly #access: KafkaAccess
  #producer: Producer | null = null
  /** Partitions of the topic, and which of them has the first part. */
  #partitions = 1
  #first = 0

  constructor(place: BackendPlace, access: KafkaAccess) {
    this.#place = place
    this.#access = access
  }

  get isOpen(): boolean {
    return this.#producer !== null
  }

  async open(cursor: Cursor): Promise<Outcome> {
    const { servers = '', topic = '', run = '', parts = '1' } = this.#place
    this.close()
    const brokers = brokersOf(servers)
    if (brokers.length === 0) {
      return stuck(`no Kafka brokers are configured: set ${BROKERS_VARIABLE}=HOST:9092`)
    }
    try {
      const kafka = await openKafka(brokers, this.#access)
      const partitions = await partitionsOf(kafka, topic, Number(parts))
      if (partitions < Number(parts)) {
        return stuck(`topic ${topic} has ${partitions} partitions, but the run needs ${parts}: add `
          + 'partitions to the topic')
      }
      // A topic that has grown meanwhile must not take the rest of a run elsewhere.
      const known = cursor as { partitions: number; first: number } | null
      this.#partitions = known?.partitions ?? partitions
      this.#first = known?.first ?? crc32(Buffer.from(run)) % partitions
      // One at a time, so that order holds whatever is tried again.
      const producer = kafka.producer(
        { idempotent: true, maxInFlightRequests: 1, retry: { retries: KAFKA_TRIES } })
      await producer.connect()
      this.#producer = producer
      return { is: 'done' }
    } catch (error) {
      const { message } = whyOf(error)
      return error instanceof RankzeroError ? stuck(message) : { is: 'later', message }
    }
  }

  async send(messages: readonly Message[], signal: AbortSignal): Promise<Outcome> {
    const producer = this.#producer
    const { topic = '' } = this.#place
    if (producer === null) return { is: 'later', message: 'no connection' }
    const { CompressionTypes } = await loadKafka()
    const given = (): void => { this.close() }
    signal.addEventListener('abort', given, { once: true })
    try {
      await producer.send({
        topic, acks: -1, compression: CompressionTypes.GZIP,
        messages: messages.map(({ part, key, about, value }) => ({
          partition: (this.#first + part) % this.#partitions, key, value: Buffer.from(value),
          headers: { [HEADER]: about },
        })),
      })
      return { is: 'done', cursor: { partitions: this.#partitions, first: this.#first } }
    } catch (error) {
      const { name, message } = whyOf(error)
      if (name === 'MESSAGE_TOO_LARGE') {
        return stuck(`the message is too large for topic ${topic}: raise its max.message.bytes`)
      }
      this.close()
      return { is: 'unsure', message }
    } finally {
      signal.removeEventListener('abort', given)
    }
  }

  close(): void {
    void this.#producer?.disconnect().catch(() => {})
    this.#producer = null
  }
}

/** Of the topic, which is made where it is not there yet. */
async function partitionsOf(kafka: Kafka, topic: string, parts: number): Promise<number> {
  const admin = kafka.admin()
  try {
    await admin.connect()
    if (!(await admin.listTopics()).includes(topic)) await make(admin, topic, parts)
    const { topics: [found] } = await admin.fetchTopicMetadata({ topics: [topic] })
    return found?.partitions.length ?? 0
  } finally {
    void admin.disconnect().catch(() => {})
  }
}

/** As its brokers make topics, but with a partition for each part, and room for the largest batch. */
const make = (admin: Admin, topic: string, parts: number): Promise<boolean> => admin.createTopics({
  waitForLeaders: true,
  topics: [{
    topic, numPartitions: parts > 1 ? parts : -1, replicationFactor: -1,
    configEntries: [{ name: 'max.message.bytes', value: `${2 * FRAME_BYTES_MAX}` }],
  }],
})
