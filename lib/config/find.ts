/**
 * Which source of a setting decides, and what is wrong with a value.
 *
 * In: values from code, flags, environment and layers (files, the central document). Out: one value per
 * setting and where it came from.
 * Invariants: a value that cannot be used names itself, its place and the remedy; '' in the environment
 * counts as not set; a key is told by reference (KeyRef), whoever asks. It reads no file.
 */
import { RankzeroError } from '../base/errors.ts'
import { withoutSecrets } from '../record/secrets.ts'
import type { Setting } from './kinds.ts'
import { SETTING_NAMES, SETTINGS, type SettingName, type Settings } from './settings.ts'
import type { Env, Found, Origin, Sources } from './types.ts'
import { readPath } from './values.ts'

export type { Env, Found, Layer, Origin, Sources } from './types.ts'

/** One entry, whatever its kind. */
export const settingOf = <N extends SettingName>(name: N): Setting<Settings[N]> =>
  SETTINGS[name] as unknown as Setting<Settings[N]>

export const isKey = (name: SettingName): boolean => settingOf(name).kind.type === 'key'

/** What a setting is called in files: without our unit, since there it is written as anywhere else. */
export const fileNameOf = (name: SettingName): string => name.replace(/Ms$/, '')

/** `--exit-timeout`; undefined: it has no flag. */
export const flagOf = (name: SettingName): string | undefined => settingOf(name).flag?.split(' ')[0]

/** A value as one writes it, so that it can be put into a file. */
export function writtenOf<N extends SettingName>(name: N, value: Settings[N]): unknown {
  const { write } = settingOf(name).kind
  return value === null || write === undefined ? value : write(value as NonNullable<Settings[N]>)
}

/** … and into a variable. */
export function variableText<N extends SettingName>(name: N, value: Settings[N]): string {
  const written = writtenOf(name, value)
  return typeof written === 'boolean' ? written ? '1' : '0' : String(written ?? '')
}

/** The default in words. */
export function shownDefault(name: SettingName): string {
  const { initial, shown, kind } = settingOf(name) as Setting<unknown>
  if (shown !== undefined) return shown
  if (initial === null) return 'none'
  return kind.show?.(initial as NonNullable<unknown>) ?? String(writtenOf(name, initial as never))
}

/** Under `rankzero run` these are the launch's to say: whoever types a flag means this very run. */
const OF_THE_LAUNCH: ReadonlySet<SettingName> = new Set(['project', 'key', 'name', 'dir', 'group', 'notes'])

/**
 * One setting from its sources: code, flags, environment, layers, default; below `rankzero run`
 * (RANKZERO_MEETING is set) flags and environment come before code for what is in OF_THE_LAUNCH.
 * @throws RankzeroError USAGE for a value that cannot be used, unless `onInvalid` takes it.
 */
export function findSetting<N extends SettingName>(name: N, sources: Sources): Found<Settings[N]> {
  const { env: variables, kind, initial, fromVariable = String } = settingOf(name)
  const cwd = sources.cwd ?? process.cwd()
  const variable = variables.find((each) => sources.env[each])
  const code = { raw: sources.code?.[name], origin: { from: 'code', place: `init({ ${name} })` } } as const
  const flag = { raw: sources.flags?.[name], origin: { from: 'flag', place: flagOf(name) ?? name } } as const
  const env = {
    raw: variable && (kind.type === 'key' ? { env: variable } : fromVariable(sources.env[variable]!)),
    origin: { from: 'environment', place: variable ?? '' },
  } as const
  const launched = Boolean(sources.env.RANKZERO_RUN || sources.env.RANKZERO_MEETING)
  const launchFirst = OF_THE_LAUNCH.has(name) && launched
  const found: { value: Settings[N]; origin: Origin }[] = []
  for (const { raw, origin } of launchFirst ? [flag, env, code] : [code, flag, env]) {
    if (raw === undefined) continue
    try {
      found.push({ value: kind.read(raw, cwd), origin })
    } catch (error) {
      const invalid = invalidValue(name, origin, raw, error)
      if (!sources.onInvalid) throw invalid
      sources.onInvalid(invalid)
    }
  }
  for (const { from, values } of sources.layers ?? []) {
    const one = values.get(name)
    if (one !== undefined) {
      found.push({ value: one.value as Settings[N], origin: { from, place: one.place } })
    }
  }
  const byDefault = { from: 'default', place: 'default' } as const
  const first = found[0] ?? { value: valueOf(initial, cwd), origin: byDefault }
  const overruled = found.filter((other) => JSON.stringify(other.value) !== JSON.stringify(first.value))
  return { ...first, overruled }
}

const valueOf = <T>(initial: T | ((cwd: string) => T), cwd: string): T =>
  typeof initial === 'function' ? (initial as (cwd: string) => T)(cwd) : initial

/** What may be a key is not repeated. */
export function invalidValue(
  name: SettingName, { from, place }: Origin, raw: unknown, cause: unknown,
): RankzeroError {
  const why = cause instanceof Error ? cause.message : String(cause)
  const code = from === 'file' || from === 'url' ? 'CONFIG' : 'USAGE'
  const { form } = settingOf(name).kind
  const remedy = `Correct ${place} (expected: ${form}), or remove it (default: ${shownDefault(name)}).`
  const seen = isKey(name) ? 'not a secret reference' : shown(withoutSecrets(raw))
  const detail = { setting: name, from }
  return new RankzeroError(code, `${place} is ${seen}: ${withoutSecrets(why)}`, remedy, { detail })
}

/** Notes may be long: as much of a value as a message has room for. */
export function shortened(value: unknown): string {
  const line = withoutSecrets(String(value)).replaceAll(/\s+/g, ' ')
  return line.length > 100 ? `${line.slice(0, 100)}…` : line
}

function shown(raw: unknown): string {
  const written = typeof raw === 'string' ? `'${raw}'`
    : typeof raw === 'object' ? JSON.stringify(raw) : String(raw)
  return written.length > 200 ? `${written.slice(0, 200)}…` : written
}

/** Variables whose relative paths mean the directory of whoever set them. */
export const PATH_VARIABLES: readonly string[] = [
  ...SETTING_NAMES.map(settingOf).filter(({ kind }) => kind.type === 'path').flatMap(({ env }) => env),
  'COMET_CONFIG', 'AWS_CONFIG_FILE', 'AWS_SHARED_CREDENTIALS_FILE', 'AWS_CA_BUNDLE',
  'AWS_WEB_IDENTITY_TOKEN_FILE', 'AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE',
]

/**
 * The same environment for a process that works in another directory: relative paths made absolute, and this
 * directory named. What is no path stays as it is: whoever uses it says so. Never throws.
 */
export function withAbsolutePaths(env: Env, cwd?: string): Record<string, string | undefined> {
  const out = { ...env }
  const attempt = (name: string, path: () => string): void => {
    try {
      out[name] = path()
    } catch {
      // An empty one, or a directory that was removed beneath us.
    }
  }
  for (const name of PATH_VARIABLES) {
    if (env[name]) attempt(name, () => readPath(env[name], cwd ?? process.cwd()))
  }
  if (!env.RANKZERO_WORKDIR) attempt('RANKZERO_WORKDIR', () => cwd ?? process.cwd())
  return out
}
