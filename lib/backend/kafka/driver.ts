import type { Driver } from '../driver.ts'
import { checkKafka } from './check.ts'
import { kafkaBackend } from './index.ts'

export const driver: Driver = {
  place: ({ run, settings: { kafkaBrokers, kafkaTopic, kafkaParts } }) =>
    ({ run, servers: (kafkaBrokers ?? []).join(','), topic: kafkaTopic, parts: `${kafkaParts}` }),
  open: (place, tools) => kafkaBackend(place, tools),
  check: (place, _, tools) => checkKafka(place, tools),
  preflight: (place, _, tools) => checkKafka(place, tools),
}
