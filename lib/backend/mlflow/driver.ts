import type { Driver, Tools } from '../driver.ts'
import { checkMlflow } from './check.ts'
import { mlflowBackend, mlflowServerOf } from './index.ts'
import type { MlflowAccess } from './login.ts'

const mlflowAccessOf = ({ keys, settings: { mlflowUser: user }, connect }: Tools): MlflowAccess => ({
  token: keys.mlflowToken, user, password: keys.mlflowPassword, databricks: keys.databricksToken, connect,
})

export const driver: Driver = {
  place: ({ settings }) =>
    ({ server: mlflowServerOf(settings), tags: settings.tags.join(','), rankSeries: settings.rankSeries }),
  // A run that began without a server gets the one that `sync` is told.
  open: (place, tools, dir) => mlflowBackend(
    { ...place, server: place['server'] || mlflowServerOf(tools.settings) }, dir, mlflowAccessOf(tools)),
  check: ({ server = '' }, project, tools) => checkMlflow(server, project, mlflowAccessOf(tools)),
}
