/** The settings that a trainer needs, read once at init(). */
import { join } from 'node:path'
// Not config/index.ts: it loads zod, which would cost each trainer some 80 ms.
import { findSetting, shortened } from '../config/find.ts'
import type { SettingName } from '../config/settings.ts'
import { bucketMountOf, MOUNT_REMEDY, mountProblem } from '../base/bucket-mounts.ts'
import { homeDirectory } from '../base/home.ts'
import type { RankzeroError } from '../base/errors.ts'
import type { InitOptions } from './types.ts'

export function readSettings(options: InitOptions, env: NodeJS.ProcessEnv, say: (line: string) => void) {
  const { project, name, key, group, notes, dir } = options
  const overruled: string[] = []
  const onInvalid = (error: RankzeroError): void => say(`${error.message}; ignored. ${error.remedy}`)
  const find = <N extends SettingName>(setting: N) => {
    const found = findSetting(setting, { code: { project, name, key, group, notes, dir }, env, onInvalid })
    for (const other of found.overruled.filter(({ origin }) => origin.from === 'code')) {
      const [is, not] = [found.value, other.value].map(shortened)
      overruled.push(`${setting} is '${is}' from ${found.origin.place}, not '${not}'`)
    }
    return found
  }
  const named = { project: find('project'), name: find('name'), key: find('key') }
  const described = { group: find('group').value, notes: find('notes').value, tags: find('tags').value }
  const runs = writableDir(find('dir').value, say)
  if (overruled.length > 0 && (env.RANKZERO_RANK ?? '0') === '0') {
    say(`${overruled.join('; ')} from init(): `
      + 'under rankzero run, flags and environment variables take precedence.')
  }
  if (env.RANKZERO_SHM_DIR?.includes('://')) find('shmDir')
  return {
    ...named, ...described, dir: runs, exitTimeoutMs: find('exitTimeoutMs').value,
    overflowCap: find('overflowCap').value,
  }
}

/** Training must not stop, so a bucket mount is replaced by a local directory. */
function writableDir(dir: string, say: (line: string) => void): string {
  const driver = bucketMountOf(dir)
  if (driver === null) return dir
  const home = join(homeDirectory() ?? dir, 'rankzero')
  const local = bucketMountOf(home) === null ? home : `/var/tmp/rankzero-runs-${process.getuid?.() ?? 0}`
  say(`${mountProblem(dir, driver)}, so runs are stored in ${local} instead. To keep them, ${MOUNT_REMEDY}.`)
  return local
}

/** The option takes precedence over RANKZERO_MODE. */
export function isDisabled(
  { mode }: InitOptions, env: NodeJS.ProcessEnv, say: (line: string) => void,
): boolean {
  const onInvalid = (error: RankzeroError): void => say(`${error.message}; ignored. ${error.remedy}`)
  return findSetting('mode', { code: { mode }, env, onInvalid }).value === 'disabled'
}

export type NamedSettings = ReturnType<typeof readSettings>
