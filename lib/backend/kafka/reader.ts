/**
 * Reads a topic for `rankzero relay`: each message at least once, in order within a partition.
 *
 * In: which partitions; word of how far the ledgers are. Out: messages, no faster than they are taken.
 * Which partitions one relay has is said, not negotiated: the run directory of a relay that came and went
 * would end in the middle.
 */
import type { Admin, Consumer, EachBatchPayload, Kafka, PartitionAssigner } from 'kafkajs'
import { sleep } from '../../base/clock.ts'
import { KAFKA_CONNECT_MS, RELAY_ROOM_MS, RELAY_SESSION_MS } from './limits.ts'
import { HEADER } from './core-message.ts'
import { loadKafka, openKafka, whyOf, type KafkaAccess } from './client.ts'

/** What a relay reads from. */
export interface Source {
  /** Until it reads: as long as it takes. @throws RankzeroError: it never will. */
  start(): Promise<void>
  /** False: not now. By partition: the first message that is not done. */
  commit(offsets: readonly (readonly [partition: number, offset: bigint])[]): Promise<boolean>
  /** Whether everything that is in the topic now has been committed as done. */
  isAtEnd(): Promise<boolean>
  close(): Promise<void>
}

/** … and who reads. */
export interface Taker {
  take: (message: TopicMessage) => void
  /** Whether there is room for more. */
  hasRoom: () => boolean
}

export interface TopicMessage {
  partition: number
  offset: bigint
  /** Null: it is not of ours. */
  header: string | null
  value: Uint8Array
}

export interface ReaderOptions extends Taker {
  brokers: readonly string[]
  topic: string
  /** Null: all. */
  partitions: readonly number[] | null
  group: string
  access: KafkaAccess
  report: (line: string) => void
}

export class TopicReader implements Source {
  readonly #options: ReaderOptions
  #kafka: Kafka | null = null
  #consumer: Consumer | null = null
  #admin: Admin | null = null
  #closed = false

  constructor(options: ReaderOptions) {
    this.#options = options
  }

  async start(): Promise<void> {
    const { brokers, topic, partitions, group, access, report } = this.#options
    const { AssignerProtocol } = await loadKafka()
    this.#kafka = await openKafka(brokers, access)
    let told = ''
    for (; !this.#closed; await sleep(KAFKA_CONNECT_MS / 5)) {
      const consumer = this.#kafka.consumer({
        groupId: group, sessionTimeout: RELAY_SESSION_MS, heartbeatInterval: RELAY_SESSION_MS / 5,
        rebalanceTimeout: RELAY_SESSION_MS, maxWaitTimeInMs: 500, metadataMaxAge: 30_000,
        partitionAssigners: [assignerOf(AssignerProtocol, partitions)],
        retry: { retries: 5, restartOnFailure: () => Promise.resolve(true) },
      })
      try {
        await consumer.connect()
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({
          autoCommit: false, eachBatchAutoResolve: false, partitionsConsumedConcurrently: 1,
          eachBatch: (batch) => this.#batch(batch),
        })
        this.#consumer = consumer
        return
      } catch (error) {
        void consumer.disconnect().catch(() => {})
        const { name, message } = whyOf(error)
        const why = name === 'UNKNOWN_TOPIC_OR_PARTITION'
          ? 'does not exist yet' : `cannot be read: ${message}`
        if (message !== told) report(`topic ${topic} ${why}; retrying`)
        told = message
      }
    }
  }

  async #batch(given: EachBatchPayload): Promise<void> {
    const { batch } = given
    const isGone = (): boolean => !given.isRunning() || given.isStale()
    const { take, hasRoom } = this.#options
    for (const { offset, value, headers } of batch.messages) {
      for (; !hasRoom(); await sleep(RELAY_ROOM_MS)) {
        if (isGone()) return
        await given.heartbeat()
      }
      if (isGone()) return
      const header = headers?.[HEADER]?.toString() ?? null
      take({ partition: batch.partition, offset: BigInt(offset), header, value: value ?? new Uint8Array(0) })
      given.resolveOffset(offset)
    }
    await given.heartbeat()
  }

  async commit(offsets: readonly (readonly [partition: number, offset: bigint])[]): Promise<boolean> {
    const { topic } = this.#options
    try {
      await this.#consumer?.commitOffsets(offsets.map(([partition, offset]) =>
        ({ topic, partition, offset: `${offset}` })))
      return this.#consumer !== null
    } catch {
      return false
    }
  }

  async isAtEnd(): Promise<boolean> {
    const { topic, group, partitions } = this.#options
    if (this.#kafka === null) return false
    try {
      if (this.#admin === null) {
        const admin = this.#kafka.admin()
        await admin.connect()
        this.#admin = admin
      }
      const [read] = await this.#admin.fetchOffsets({ groupId: group, topics: [topic] })
      const committed = new Map(read?.partitions.map(({ partition, offset }) => [partition, BigInt(offset)]))
      const there = await this.#admin.fetchTopicOffsets(topic)
      return there.filter(({ partition }) => partitions?.includes(partition) ?? true)
        .every(({ partition, high, low }) =>
          high === low || (committed.get(partition) ?? -1n) >= BigInt(high))
    } catch {
      return false
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    await Promise.allSettled([this.#consumer?.disconnect(), this.#admin?.disconnect()])
  }
}

type Protocol = Awaited<ReturnType<typeof loadKafka>>['AssignerProtocol']

/** The group has one member; one that was killed is replaced by it. */
function assignerOf(protocol: Protocol, wanted: readonly number[] | null): PartitionAssigner {
  const [name, version, userData] = ['rankzero', 1, Buffer.alloc(0)]
  const { MemberAssignment, MemberMetadata } = protocol
  return ({ cluster }) => ({
    name, version,
    assign({ members, topics }) {
      const own = Object.fromEntries(topics.map((topic) => [topic, cluster.findTopicPartitionMetadata(topic)
        .map(({ partitionId }) => partitionId).filter((each) => wanted?.includes(each) ?? true)]))
      return Promise.resolve(members.map(({ memberId }, i) => ({
        memberId,
        memberAssignment: MemberAssignment.encode({ version, assignment: i === 0 ? own : {}, userData }),
      })))
    },
    protocol: ({ topics }) => ({ name, metadata: MemberMetadata.encode({ version, topics, userData }) }),
  })
}
