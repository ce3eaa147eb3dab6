import type { Command } from 'commander'
import { backendSettings, isOfEntries } from '../backend/index.ts'
import { brokersOf, BROKERS_VARIABLE } from '../backend/kafka/client.ts'
import { TopicReader } from '../backend/kafka/reader.ts'
import { findSetting, settingOf } from '../config/find.ts'
import { resolveKeys } from '../config/keys.ts'
import { RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { ownCli } from '../daemon/spawn.ts'
import { checkNames } from './options/backend-names.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { commandSources } from './options/sources.ts'

interface Flags extends Shared {
  topic?: string
  backend?: string
  partitions?: string
  untilEnd?: true
}

export const relayCommand = (exit: Exit): Command => command('relay')
  .summary('makes runs again from a Kafka topic, with backends of its own')
  .description('Makes the runs again that backend kafka has put into a topic, and delivers them from here.')
  .option('--topic <T>', 'topic that is read (RANKZERO_KAFKA_TOPIC, else rankzero)')
  .option('--backend <B,...>', 'where the runs are delivered to, beside their directories')
  .option('--partitions <N,...>', 'only these partitions, where several relays share a topic')
  .option('--until-end', 'end when all of the topic is here and each run has ended')
  .addHelpText('after', `
RANKZERO_KAFKA_BROKERS says where Kafka is. Each run gets a directory below --dir, and all that a run has:
status, export, audit, ui, backends. A relay may be stopped, killed and started again at any time; what came
meanwhile waits in the topic. --dir must not be where the runs themselves are.

With RANKZERO_KAFKA_PARTS=2 where a run begins, its metrics are in two partitions, and two relays have half of
them each, in directories that end in -part-1-of-2 and -part-2-of-2.

Exit status with --until-end: 0, or 4 when a backend has not taken all (rankzero sync).

Example:
  rankzero relay --dir ./relayed --backend mlflow`)
  .action(async (flags: Flags) => {
    const sources = { ...commandSources(), flags: { backend: flags.backend, kafkaTopic: flags.topic } }
    const backends = findSetting('backend', sources).value
    checkNames(backends)
    if (backends.some(isOfEntries)) {
      throw new RankzeroError('USAGE', 'a relay cannot deliver to kafka, where its runs come from',
        'name other backends with --backend, or RANKZERO_BACKEND')
    }
    const settings = backendSettings(sources.env, sources.layers)
    const brokers = brokersOf((settings.kafkaBrokers ?? []).join(','))
    if (brokers.length === 0) {
      throw new RankzeroError('USAGE', 'nothing says where Kafka is', `set ${BROKERS_VARIABLE}=HOST:9092`)
    }
    const { kafkaPassword: password } = await resolveKeys(sources, ['kafkaPassword'])
    const { runRelay } = await import('../relay/index.ts')
    const topic = findSetting('kafkaTopic', sources).value
    const partitions = partitionsOf(flags.partitions)
    const from = { brokers, topic, partitions, access: { password, settings }, report: say }
    exit(await runRelay({
      open: (group, taker) => new TopicReader({ ...from, ...taker, group }),
      report: say, untilEnd: flags.untilEnd === true, stopped: signalled(),
      place: { cli: ownCli(process.env), dir: dirOf(flags), env: headEnv(backends) },
    }))
  })

function partitionsOf(text: string | undefined): number[] | null {
  if (text === undefined) return null
  const all = text.split(',').map((one) => one.trim()).filter((one) => one !== '')
  if (all.length > 0 && all.every((one) => /^\d{1,6}$/.test(one))) return all.map(Number)
  throw new RankzeroError('USAGE', `--partitions is '${text}'`, 'give numbers from 0, such as 0,2')
}

const signalled = (): Promise<void> => new Promise((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => { resolve() })
})

/** What a run is called is said by the run, not here. */
function headEnv(backends: readonly string[]): NodeJS.ProcessEnv {
  const env = { ...process.env, RANKZERO_BACKEND: backends.join(',') }
  for (const name of ['project', 'name', 'key'] as const) {
    for (const variable of settingOf(name).env) delete (env as NodeJS.ProcessEnv)[variable]
  }
  return env
}
