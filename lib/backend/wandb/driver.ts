import type { Driver, Tools } from '../driver.ts'
import { checkWandb } from './check.ts'
import { placeOf, wandbBackend } from './index.ts'
import type { WandbAccess } from './login.ts'

const wandbAccessOf = ({ keys, settings, connect }: Tools): WandbAccess =>
  ({ key: keys.wandbApiKey, server: settings.wandbUrl, connect })

export const driver: Driver = {
  place: ({ run, dir, settings }) => placeOf(run, settings.wandbDir ?? dir, settings),
  open: (place, tools, dir) => wandbBackend(place, dir, wandbAccessOf(tools)),
  check: (place, project, tools) => checkWandb(place, project, wandbAccessOf(tools)),
}
