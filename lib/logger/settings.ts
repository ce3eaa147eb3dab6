/** The settings that a trainer needs, read once at init(). */
// Not config/index.ts: it loads zod, which would cost each trainer some 80 ms.
import { findSetting, shortened } from '../config/find.ts'
import type { SettingName } from '../config/settings.ts'
import type { RankzeroError } from '../base/errors.ts'
import type { InitOptions } from './types.ts'

export function readSettings(options: InitOptions, env: NodeJS.ProcessEnv, say: (line: string) => void) {
  const { project, name, key, group, notes } = options
  const overruled: string[] = []
  const onInvalid = (error: RankzeroError): void => say(`${error.message}; ignored. ${error.remedy}`)
  const find = <N extends SettingName>(setting: N) => {
    const found = findSetting(setting, { code: { project, name, key, group, notes }, env, onInvalid })
    for (const other of found.overruled.filter(({ origin }) => origin.from === 'code')) {
      const [is, not] = [found.value, other.value].map(shortened)
      overruled.push(`${setting} is '${is}' from ${found.origin.place}, not '${not}'`)
    }
    return found
  }
  const named = { project: find('project'), name: find('name'), key: find('key') }
  const described = { group: find('group').value, notes: find('notes').value, tags: find('tags').value }
  if (overruled.length > 0 && (env.RANKZERO_RANK ?? '0') === '0') {
    say(`${overruled.join('; ')} from init(): `
      + 'under rankzero run, flags and environment variables take precedence.')
  }
  if (env.RANKZERO_SHM_DIR?.includes('://')) find('shmDir')
  return {
    ...named, ...described, dir: find('dir').value, exitTimeoutMs: find('exitTimeoutMs').value,
    overflowCap: find('overflowCap').value,
  }
}

/** The option takes precedence over RANKZERO_MODE. */
export function isDisabled(
  { mode }: InitOptions, env: NodeJS.ProcessEnv, say: (line: string) => void,
): boolean {
  const onInvalid = (error: RankzeroError): void => say(`${error.message}; ignored. ${error.remedy}`)
  return findSetting('mode', { code: { mode }, env, onInvalid }).value === 'disabled'
}

export type NamedSettings = ReturnType<typeof readSettings>
