/** Finds or creates the topic of a run. */
import { sleep } from '../../base/clock.ts'
import type { Cluster } from './client.ts'
import { hasCode, KafkaFailure } from './failure.ts'
import { KAFKA_CONNECT_MS, KAFKA_MESSAGE_BYTES, KAFKA_RETRY_MS, KAFKA_TRIES } from './limits.ts'

/** Returns the number of partitions. A missing topic is created, with a partition for each part. */
export async function ensureTopic(cluster: Cluster, name: string, parts: number): Promise<number> {
  const admin = cluster.admin()
  const known = await cluster.topic(admin, name)
  if (known !== null) return known.leaders.length
  await createTopic(cluster, name, parts)
  // Brokers learn of a new topic and its leaders with a delay.
  for (let waited = 0; waited < KAFKA_CONNECT_MS; waited += KAFKA_RETRY_MS) {
    const topic = await cluster.topic(admin, name).catch((error: unknown) => {
      if (hasCode(error, 'LEADER_NOT_AVAILABLE')) return null
      throw error
    })
    if (topic !== null) return topic.leaders.length
    await sleep(KAFKA_RETRY_MS)
  }
  throw new Error(`topic ${name} was created, but is not available yet`)
}

/** Hosted clusters cap or forbid max.message.bytes, so the last attempt leaves it to the broker. */
async function createTopic(cluster: Cluster, name: string, parts: number): Promise<void> {
  const admin = cluster.admin(KAFKA_TRIES)
  for (const bytes of [...KAFKA_MESSAGE_BYTES, null]) {
    const configs = bytes === null ? [] : [{ name: 'max.message.bytes', value: `${bytes}` }]
    try {
      await cluster.call(() =>
        admin.createTopics({ topics: [name], partitions: parts > 1 ? parts : -1, replicas: -1, configs }),
      )
      return
    } catch (error) {
      if (hasCode(error, 'TOPIC_ALREADY_EXISTS')) return
      const isRefused = hasCode(error, 'POLICY_VIOLATION', 'INVALID_CONFIG', 'INVALID_REQUEST')
      if (isRefused && bytes !== null) continue
      if (!(error instanceof KafkaFailure)) throw error
      throw new KafkaFailure(
        error.code,
        `cannot create topic ${name}: ${error.message}; create it, or set RANKZERO_KAFKA_TOPIC`,
      )
    }
  }
}
