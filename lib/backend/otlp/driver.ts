import type { Driver } from '../driver.ts'
import { checkOtlp } from './check.ts'
import { otlpBackend, otlpPlace } from './index.ts'

export const driver: Driver = {
  place: ({ run, settings }) => otlpPlace(run, settings),
  open: (place, { keys, settings, connect }) =>
    otlpBackend(place, settings, { headers: keys.otlpHeaders, connect }),
  check: (_place, _project, { keys, settings, connect }) =>
    checkOtlp(settings, { headers: keys.otlpHeaders, connect }),
}
