import { RankzeroError } from '../../base/errors.ts'
import type { BackendCheck, BackendPlace, Finding } from '../port.ts'
import { BROKERS_VARIABLE, brokersOf, Cluster } from './client.ts'
import { explain } from './failure.ts'
import { mechanismOf, usesTls, type KafkaAccess } from './login.ts'

/** Asks the brokers for the topic of a run, and makes nothing there. */
export async function checkKafka(
  { servers = '', topic = '', parts = '1' }: BackendPlace, access: KafkaAccess,
): Promise<BackendCheck> {
  const findings: Finding[] = []
  const found = (level: Finding['level'], what: string, remedy: string): void => {
    findings.push({ level, what: `kafka: ${what}`, remedy })
  }
  const facts = { brokers: servers || null, topic, partitions: null as number | null }
  const mechanism = mechanismOf(access)
  if (!usesTls(access) && (mechanism === 'plain' || mechanism === 'oauthbearer')) {
    found('warning', `the ${mechanism === 'plain' ? 'password' : 'token'} is sent to the brokers unencrypted`,
      'set RANKZERO_KAFKA_TLS=yes')
  }
  const brokers = brokersOf(servers)
  if (brokers.length === 0) {
    found('error', 'no brokers are configured', `set ${BROKERS_VARIABLE}=HOST:9092`)
    return { name: 'kafka', facts, findings }
  }
  try {
    facts.partitions = await partitionsOf(brokers, topic, access)
    if (facts.partitions === null) {
      found('info', `topic ${topic} does not exist yet`, 'the first run creates it if the brokers allow that')
    } else if (facts.partitions < Number(parts)) {
      found('error', `topic ${topic} has ${facts.partitions} partitions, but a run needs ${parts}`,
        'add partitions to the topic, or lower RANKZERO_KAFKA_PARTS')
    }
  } catch (error) {
    if (error instanceof RankzeroError) found('error', error.message, error.remedy)
    else found('error', `cannot reach ${servers}: ${explain(error)}`,
      `check ${BROKERS_VARIABLE}, RANKZERO_KAFKA_TLS and the Kafka credentials`)
  }
  return { name: 'kafka', facts, findings }
}

/** Null: there is no such topic. */
async function partitionsOf(
  brokers: readonly string[], topic: string, access: KafkaAccess,
): Promise<number | null> {
  const cluster = new Cluster(brokers, access)
  try {
    return (await cluster.topic(cluster.admin(), topic))?.leaders.length ?? null
  } finally {
    cluster.close()
  }
}
