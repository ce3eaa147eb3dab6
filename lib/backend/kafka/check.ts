import { RankzeroError } from '../../base/errors.ts'
import { KAFKA_CHECK_MS } from './limits.ts'
import type { BackendCheck, BackendPlace, Finding } from '../port.ts'
import { BROKERS_VARIABLE, brokersOf, openKafka, whyOf, type KafkaAccess } from './client.ts'

/** Asks the brokers for the topic of a run, and makes nothing there. */
export async function checkKafka(
  { servers = '', topic = '', parts = '1' }: BackendPlace, access: KafkaAccess,
): Promise<BackendCheck> {
  const findings: Finding[] = []
  const found = (level: Finding['level'], what: string, remedy: string): void => {
    findings.push({ level, what: `kafka: ${what}`, remedy })
  }
  const facts = { brokers: servers || null, topic, partitions: null as number | null }
  const { kafkaTls, kafkaUser, kafkaMechanism } = access.settings
  if (kafkaUser !== null && !kafkaTls && kafkaMechanism === 'plain') {
    found('warning', 'the password is sent to the brokers unencrypted', 'set RANKZERO_KAFKA_TLS=yes')
  }
  const brokers = brokersOf(servers)
  if (brokers.length === 0) {
    found('error', 'no brokers are configured', `set ${BROKERS_VARIABLE}=HOST:9092`)
    return { name: 'kafka', facts, findings }
  }
  try {
    facts.partitions = await atMost(KAFKA_CHECK_MS, partitionsOf(brokers, topic, access))
    if (facts.partitions === null) {
      found('info', `topic ${topic} does not exist yet`, 'the first run creates it if the brokers allow that')
    } else if (facts.partitions < Number(parts)) {
      found('error', `topic ${topic} has ${facts.partitions} partitions, but a run needs ${parts}`,
        'add partitions to the topic, or lower RANKZERO_KAFKA_PARTS')
    }
  } catch (error) {
    if (error instanceof RankzeroError) found('error', error.message, error.remedy)
    else found('error', `cannot reach ${servers}: ${whyOf(error).message}`,
      `check ${BROKERS_VARIABLE}, RANKZERO_KAFKA_TLS and RANKZERO_KAFKA_USER`)
  }
  return { name: 'kafka', facts, findings }
}

/** Null: there is no such topic. */
async function partitionsOf(
  brokers: readonly string[], topic: string, access: KafkaAccess,
): Promise<number | null> {
  const admin = (await openKafka(brokers, access)).admin()
  try {
    await admin.connect()
    if (!(await admin.listTopics()).includes(topic)) return null
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
    return topics[0]?.partitions.length ?? null
  } finally {
    void admin.disconnect().catch(() => {})
  }
}

async function atMost<T>(ms: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, fail) => {
    timer = setTimeout(() => { fail(new Error(`no response within ${ms / 1000} s`)) }, ms)
  })
  try {
    return await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
  }
}
