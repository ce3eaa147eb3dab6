/**
 * Reads a topic for `rankzero relay`: each message at least once, in order within a partition.
 *
 * In: which partitions; word of how far the ledgers are. Out: messages, no faster than they are taken.
 * Which partitions one relay has is said, not negotiated: the run directory of a relay that came and went
 * would end in the middle.
 */
import type { Consumer, RecordsBatch } from '@platformatic/kafka'
import { backoffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { Cluster, type Topic } from './client.ts'
import { HEADER } from './core-message.ts'
import { explain, hasCode, KafkaFailure } from './failure.ts'
import {
  RELAY_FETCH_BYTES, RELAY_FETCH_MS, RELAY_METADATA_MS, RELAY_RETRY_MS_MAX, RELAY_RETRY_MS_MIN, RELAY_ROOM_MS,
} from './limits.ts'
import type { KafkaAccess } from './login.ts'

/** What a relay reads from. */
export interface Source {
  /** Reads until it is closed. @throws RankzeroError: it cannot read, and retrying would not help. */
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

/** Values of the Kafka protocol. */
const [LATEST, EARLIEST, READ_UNCOMMITTED, CONTROL_BATCH, FETCH_BY_ID] = [-1n, -2n, 0, 0x20, 13]

/** One attempt to read, which lasts until a call fails or the partitions change. */
interface Session {
  cluster: Cluster
  /** For offsets and metadata. It has its own connections, because a fetch blocks one while it waits. */
  control: Consumer
  topic: Topic
  partitions: number[]
}

export class TopicReader implements Source {
  readonly #options: ReaderOptions
  /** By partition: the offset to fetch next, and the offset to commit once all that was taken is done. */
  readonly #positions = new Map<number, bigint>()
  readonly #uncommitted = new Map<number, bigint>()
  #topicId: string | null = null
  #cluster: Cluster | null = null
  #session: Session | null = null
  #failures = 0
  readonly #reported = { read: '', commit: '' }
  #closed = false

  constructor(options: ReaderOptions) {
    this.#options = options
  }

  async start(): Promise<void> {
    const { brokers, topic, access } = this.#options
    while (!this.#closed) {
      const cluster = this.#cluster = new Cluster(brokers, access)
      try {
        await this.#read(cluster)
      } catch (error) {
        if (error instanceof KafkaFailure && error.isUnsupported) {
          throw new RankzeroError('PROTOCOL', `topic ${topic} cannot be read: ${error.message}`,
            'upgrade the brokers')
        }
        // A single failure is routine: a leader has moved, or a broker has closed an idle connection.
        if (++this.#failures > 1) this.#report('read', `cannot be read: ${explain(error)}; retrying`)
      } finally {
        this.#session = null
        cluster.close()
      }
      await sleep(backoffMs(this.#failures, RELAY_RETRY_MS_MIN, RELAY_RETRY_MS_MAX), true)
    }
  }

  #report(about: 'read' | 'commit', text: string): void {
    if (this.#closed || text === this.#reported[about]) return
    this.#reported[about] = text
    this.#options.report(`topic ${this.#options.topic} ${text}`)
  }

  async #read(cluster: Cluster): Promise<void> {
    const { topic: name, group, partitions: wanted } = this.#options
    const control = cluster.consumer(group)
    let topic = await cluster.topic(control, name)
    for (; topic === null; topic = await cluster.topic(control, name)) {
      this.#report('read', 'does not exist yet; retrying')
      await sleep(2 * RELAY_RETRY_MS_MIN, true)
    }
    const { leaders } = topic
    const partitions = [...leaders.keys()].filter((partition) => wanted?.includes(partition) ?? true)
    const missing = wanted?.filter((partition) => partition >= leaders.length) ?? []
    if (missing.length > 0) {
      this.#options.report(`topic ${name} has no partition ${missing.join(', ')}: check --partitions`)
    }
    const session = { cluster, control, topic, partitions }
    await this.#locate(session)
    const fetcher = cluster.consumer(group)
    const apis = await cluster.call(() => fetcher.listApis())
    const isById = apis.some((api) => api.name === 'Fetch' && api.maxVersion >= FETCH_BY_ID)
    this.#session = session
    const nodes = new Set(partitions.map((partition) => leaders[partition]!))
    const loops = [...nodes].map((node) => this.#follow(session, fetcher, node, isById ? topic.id : name))
    await Promise.race([this.#watch(session), ...loops])
  }

  /** Starts each new partition at its committed offset, or else at its first message. */
  async #locate(session: Session): Promise<void> {
    const { cluster, control, topic, partitions } = session
    const { topic: name } = this.#options
    // A topic that was deleted and created again has new offsets.
    if (topic.id !== this.#topicId) {
      this.#positions.clear()
      this.#uncommitted.clear()
    }
    this.#topicId = topic.id
    const fresh = partitions.filter((partition) => !this.#positions.has(partition))
    if (fresh.length === 0) return
    const topics = [{ topic: name, partitions: fresh }]
    const committed = (await cluster.call(() => control.listCommittedOffsets({ topics }))).get(name)
    const earliest = await this.#offsets(session, EARLIEST)
    for (const partition of fresh) {
      const offset = committed?.[partition] ?? -1n
      this.#positions.set(partition, offset < 0n ? earliest[partition]! : offset)
    }
  }

  async #offsets({ cluster, control, partitions }: Session, timestamp: bigint): Promise<bigint[]> {
    const { topic } = this.#options
    const request = { topics: [topic], partitions: { [topic]: partitions }, isolationLevel: READ_UNCOMMITTED }
    return (await cluster.call(() => control.listOffsets({ ...request, timestamp }))).get(topic) ?? []
  }

  /** Returns when the topic has new partitions. */
  async #watch(session: Session): Promise<void> {
    const { cluster, control, topic } = session
    for (;;) {
      await sleep(RELAY_METADATA_MS, true)
      if (this.#session !== session) return
      const now = await cluster.topic(control, this.#options.topic)
      if (now?.leaders.length !== topic.leaders.length) return
    }
  }

  /** Fetches the partitions that one broker leads. */
  async #follow(session: Session, fetcher: Consumer, node: number, topicId: string): Promise<void> {
    const own = session.partitions.filter((partition) => session.topic.leaders[partition] === node)
    // The order rotates, because a broker fills its response from the first partition.
    for (; this.#session === session; own.push(own.shift()!)) {
      const partitions = own.map((partition) => ({
        partition, fetchOffset: this.#positions.get(partition)!, currentLeaderEpoch: -1, lastFetchedEpoch: -1,
        partitionMaxBytes: RELAY_FETCH_BYTES,
      }))
      const response = await session.cluster.call(() => fetcher.fetch({
        node, topics: [{ topicId, partitions }], maxBytes: RELAY_FETCH_BYTES, maxWaitTime: RELAY_FETCH_MS,
        isolationLevel: READ_UNCOMMITTED,
      })).catch(async (error: unknown) => {
        if (!hasCode(error, 'OFFSET_OUT_OF_RANGE') || !await this.#reset(session, own)) throw error
        return { responses: [] }
      })
      if (this.#reported.read !== '') this.#report('read', 'can be read now')
      this.#failures = 0
      for (const { partitionIndex, records } of response.responses.flatMap((topic) => topic.partitions)) {
        for (const batch of records ?? []) await this.#deliver(session, partitionIndex, batch)
      }
    }
  }

  /** Moves positions that the topic no longer has to its first message. False: there were none. */
  async #reset(session: Session, partitions: readonly number[]): Promise<boolean> {
    const [earliest, latest] = [await this.#offsets(session, EARLIEST), await this.#offsets(session, LATEST)]
    let hasMoved = false
    for (const partition of partitions) {
      const [position, first] = [this.#positions.get(partition)!, earliest[partition]!]
      if (position >= first && position <= latest[partition]!) continue
      this.#options.report(`partition ${partition} of topic ${this.#options.topic} no longer has offset `
        + `${position}; continuing at ${first}. Expired records count as lost`)
      this.#positions.set(partition, first)
      hasMoved = true
    }
    return hasMoved
  }

  async #deliver(session: Session, partition: number, batch: RecordsBatch): Promise<void> {
    const { take, hasRoom } = this.#options
    for (const { offsetDelta, headers, value } of batch.attributes & CONTROL_BATCH ? [] : batch.records) {
      while (this.#session === session && !hasRoom()) await sleep(RELAY_ROOM_MS)
      if (this.#session !== session) return
      const offset = batch.firstOffset + BigInt(offsetDelta)
      // A broker returns whole batches, also when the position is inside one.
      if (offset < this.#positions.get(partition)!) continue
      const header = headers.find(([name]) => name?.toString() === HEADER)?.[1]?.toString() ?? null
      take({ partition, offset, header, value: value ?? new Uint8Array(0) })
      this.#positions.set(partition, offset + 1n)
      this.#uncommitted.set(partition, offset + 1n)
    }
    const end = batch.firstOffset + BigInt(batch.lastOffsetDelta + 1)
    if (this.#session !== session) return
    if (end > this.#positions.get(partition)!) this.#positions.set(partition, end)
  }

  async commit(offsets: readonly (readonly [partition: number, offset: bigint])[]): Promise<boolean> {
    const { topic, group } = this.#options
    const session = this.#session
    if (session === null) return false
    try {
      await session.cluster.call(() => session.control.commit({
        offsets: offsets.map(([partition, offset]) => ({ topic, partition, offset, leaderEpoch: -1 })),
      }))
    } catch (error) {
      // The group still has a member, such as a killed relay of an earlier release, until that times out.
      const isBusy = hasCode(error, 'UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS')
      if (this.#session !== session) return false
      const reason = isBusy ? 'another consumer is still a member' : explain(error)
      this.#report('commit', `is read, but group ${group} cannot commit: ${reason}; retrying`)
      // The library never looks for a new coordinator.
      if (!isBusy) session.cluster.close()
      return false
    }
    this.#reported.commit = ''
    for (const [partition, offset] of offsets) {
      if (offset >= (this.#uncommitted.get(partition) ?? 0n)) this.#uncommitted.delete(partition)
    }
    return true
  }

  async isAtEnd(): Promise<boolean> {
    const session = this.#session
    if (session === null) return false
    try {
      const latest = await this.#offsets(session, LATEST)
      return this.#uncommitted.size === 0
        && session.partitions.every((partition) => this.#positions.get(partition) === latest[partition])
    } catch {
      // The fetch fails too, and reports why.
      return false
    }
  }

  close(): Promise<void> {
    this.#closed = true
    this.#session = null
    this.#cluster?.close()
    return Promise.resolve()
  }
}
