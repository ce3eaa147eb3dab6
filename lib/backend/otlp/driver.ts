import type { Driver } from '../driver.ts'
import { checkOtlp } from './check.ts'
import { otlpBackend, otlpPlace } from './index.ts'

const check: NonNullable<Driver['check']> = (_place, _project, tools) => checkOtlp(tools.settings, tools)

export const driver: Driver = {
  place: ({ run, settings }) => otlpPlace(run, settings),
  open: (place, tools) => otlpBackend(place, tools.settings, tools),
  address: ['metrics', 'logs'],
  check,
  preflight: check,
}
