import type { Command } from 'commander'
import { backendSettings, isOfEntries, keysOf } from '../backend/index.ts'
import { brokersOf, BROKERS_VARIABLE } from '../backend/kafka/client.ts'
import { TopicReader } from '../backend/kafka/reader.ts'
import { findSetting, settingOf } from '../config/find.ts'
import { resolveKeys } from '../config/keys.ts'
import { RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { ownCli } from '../daemon/spawn.ts'
import { addBackends, checkNames } from './options/backend-names.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { commandSources } from './options/sources.ts'

interface Flags extends Shared {
  topic?: string
  backend?: string
  partitions?: string
  untilEnd?: true
}

export const relayCommand = (exit: Exit): Command => command('relay')
  .description('Rebuild the runs that the kafka backend wrote to a topic, and deliver them from this host.')
  .option('--topic <T>', 'Topic to read (default: RANKZERO_KAFKA_TOPIC, or rankzero)')
  .option('--backend <B,...>', 'Backends to deliver the runs to, in addition to their run directories',
    addBackends)
  .option('--partitions <N,...>', 'Read only these partitions, so that several relays can share a topic')
  .option('--until-end', 'Exit once the whole topic has been read and every run has ended')
  .addHelpText('after', `
Set RANKZERO_KAFKA_BROKERS to the broker addresses. Each run gets a run directory under --dir, which works
with status, export, audit, ui and backends like any other. --dir must differ from the directory of the
original runs. You can stop, kill and restart a relay at any time; unread messages stay in the topic.

If a run starts with RANKZERO_KAFKA_PARTS=2, its metrics are split across two partitions. Two relays then
receive half of the metrics each, in directories that end in -part-1-of-2 and -part-2-of-2.

With --until-end, the exit status is 0, or 4 if data is still pending for a backend (run rankzero sync).

Example:
  rankzero relay --dir ./relayed --backend mlflow`)
  .action(async (flags: Flags) => {
    const sources = { ...commandSources(), flags: { backend: flags.backend, kafkaTopic: flags.topic } }
    const backends = findSetting('backend', sources).value
    checkNames(backends)
    if (backends.some(isOfEntries)) {
      throw new RankzeroError('USAGE', 'a relay cannot deliver to kafka, the backend that it reads from',
        'select other backends with --backend or RANKZERO_BACKEND')
    }
    const settings = backendSettings(sources.env, sources.layers)
    const brokers = brokersOf((settings.kafkaBrokers ?? []).join(','))
    if (brokers.length === 0) {
      throw new RankzeroError('USAGE', 'no Kafka brokers are configured', `set ${BROKERS_VARIABLE}=HOST:9092`)
    }
    const keys = await resolveKeys(sources, keysOf(['kafka']))
    const { runRelay } = await import('../relay/index.ts')
    const topic = findSetting('kafkaTopic', sources).value
    const partitions = partitionsOf(flags.partitions)
    const from = { brokers, topic, partitions, access: { keys, settings }, report: say }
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
  throw new RankzeroError('USAGE', `--partitions is '${text}'`, 'specify partition numbers, such as 0,2')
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
