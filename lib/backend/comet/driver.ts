import type { Settings } from '../../config/settings.ts'
import type { Driver, Tools } from '../driver.ts'
import { checkComet, cometBackend, usableKey, type CometAccess } from './index.ts'

function accessOf({ keys, settings: { cometHeaderName: name }, connect }: Tools): CometAccess {
  const value = 'value' in keys.cometHeaderValue ? keys.cometHeaderValue.value : ''
  const header = name === null || value === '' ? null : { name, value }
  return { key: usableKey(keys.cometApiKey), header, connect }
}

const rateText = ({ max, windowMs }: Settings['cometCalls']): string => `${max}/${windowMs}`

export const driver: Driver = {
  place: ({ settings }) => ({
    server: settings.cometUrl ?? '', workspace: settings.workspace ?? '', tags: settings.tags.join(','),
    rankSeries: settings.rankSeries, offline: settings.offline ? 'yes' : '',
    calls: rateText(settings.cometCalls), metric: rateText(settings.cometMetrics),
    parameter: rateText(settings.cometParameters), output: rateText(settings.cometOutput),
    other: rateText(settings.cometOther), points: `${settings.cometPoints}`,
  }),
  open: (place, tools, dir) => cometBackend(place, dir, accessOf(tools)),
  check: (place, project, tools) => checkComet(place, project, accessOf(tools)),
}
