import type { Driver } from '../driver.ts'
import { checkOtlp } from './check.ts'
import { otlpBackend, otlpPlace } from './index.ts'

export const driver: Driver = {
  place: ({ run, settings }) => otlpPlace(run, settings),
  open: (place, tools) => otlpBackend(place, tools.settings, tools),
  check: (_place, _project, tools) => checkOtlp(tools.settings, tools),
  // Only errors are printed when a run starts.
  preflight: (_place, _project, tools) => checkOtlp(tools.settings, tools, 'error'),
}
