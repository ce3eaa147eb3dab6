import { rereaderOf, type Key } from '../../config/keys.ts'
import type { BackendSettings, Settings } from '../../config/settings.ts'
import { mergeChoices, type TrackerChoices } from '../../record/destination.ts'
import type { Driver, Tools } from '../driver.ts'
import { SWITCHES } from './core-switches.ts'
import { apiKeyOf } from './http.ts'
import { checkComet, cometBackend, usableKey, type CometAccess } from './index.ts'

function accessOf({ keys, settings: { cometHeaderName: name }, connect }: Tools): CometAccess {
  const headerOf = (key: Key): CometAccess['header'] =>
    name === null || apiKeyOf(key) === '' ? null : { name, value: apiKeyOf(key) }
  const reread = rereaderOf(keys.cometApiKey, keys.cometHeaderValue)
  const renew: CometAccess['renew'] = reread && (async () => {
    const [key, value] = await reread()
    return { apiKey: apiKeyOf(usableKey(key)), header: headerOf(value) }
  })
  return { key: usableKey(keys.cometApiKey), header: headerOf(keys.cometHeaderValue), renew, connect }
}

const rateText = ({ max, windowMs }: Settings['cometCalls']): string => `${max}/${windowMs}`

const switchedOff = (settings: BackendSettings): string[] =>
  Object.entries(SWITCHES)
    .flatMap(([setting, name]) => settings[setting as keyof typeof SWITCHES] ? [] : name)

export const driver: Driver = {
  place: ({ settings }) => ({
    server: settings.cometUrl ?? '', workspace: settings.workspace ?? '', tags: settings.tags.join(','),
    rankSeries: settings.rankSeries, offline: settings.offline ? 'yes' : '',
    calls: rateText(settings.cometCalls), metric: rateText(settings.cometMetrics),
    parameter: rateText(settings.cometParameters), output: rateText(settings.cometOutput),
    other: rateText(settings.cometOther), points: `${settings.cometPoints}`,
    off: switchedOff(settings).join(','),
  }),
  address: ['server', 'workspace'],
  owner: 'workspace',
  open(place, tools, dir) {
    const off = [...(place['off'] ?? '').split(',').filter(Boolean), ...switchedOff(tools.settings)]
    const choices = (): TrackerChoices => mergeChoices(tools.choices?.() ?? {}, { cometOff: off })
    return Object.assign(cometBackend(place, dir, accessOf(tools), choices), { optOuts: { cometOff: off } })
  },
  check: (place, project, tools) => checkComet(place, project, accessOf(tools)),
}
