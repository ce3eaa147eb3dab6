import type { Driver, Tools } from '../driver.ts'
import { checkKafka } from './check.ts'
import type { KafkaAccess } from './client.ts'
import { kafkaBackend } from './index.ts'

const kafkaAccessOf = ({ keys, settings }: Pick<Tools, 'keys' | 'settings'>): KafkaAccess =>
  ({ password: keys.kafkaPassword, settings })

export const driver: Driver = {
  place: ({ run, settings: { kafkaBrokers, kafkaTopic, kafkaParts } }) =>
    ({ run, servers: (kafkaBrokers ?? []).join(','), topic: kafkaTopic, parts: `${kafkaParts}` }),
  open: (place, tools) => kafkaBackend(
    { ...place, servers: place['servers'] || (tools.settings.kafkaBrokers ?? []).join(',') },
    kafkaAccessOf(tools)),
  check: (place, _, tools) => checkKafka(place, kafkaAccessOf(tools)),
}
