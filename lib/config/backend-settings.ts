/**
 * Which backend a setting belongs to. Variables such as MLFLOW_TRACKING_URI are also meant for the trainer's
 * own libraries, so a value that rankzero cannot use is an error only where it uses that backend.
 */
import type { RankzeroError } from '../base/errors.ts'
import { findSetting, settingOf } from './find.ts'
import type { SettingName } from './settings.ts'
import type { Sources } from './types.ts'

const PREFIX = /^(?:comet|jsonl|kafka|mlflow|otlp|s3|tensorboard|wandb|webhook)/
const UNPREFIXED: Partial<Record<SettingName, string>> = {
  workspace: 'comet', offline: 'comet', databricksHost: 'mlflow', databricksToken: 'mlflow',
}

/** These are read by every backend. */
const SHARED: readonly SettingName[] = ['rankSeries', 'caBundle']

const ownerOf = (name: SettingName): string | undefined => UNPREFIXED[name] ?? PREFIX.exec(name)?.[0]

/** Whether `backend` reads the setting. */
export const isSettingOf = (name: SettingName, backend: string): boolean =>
  ownerOf(name) === backend || SHARED.includes(name)

/** Whether the setting belongs to a backend that is not among `backends`. */
export function isUnused(name: SettingName, backends: readonly string[]): boolean {
  const owner = ownerOf(name)
  return owner !== undefined && !backends.includes(owner)
}

/** Whether the error is about the value of such a setting. */
export function isAboutUnused({ detail: { setting } }: RankzeroError, backends: readonly string[]): boolean {
  return setting !== undefined && isUnused(setting as SettingName, backends)
}

/** Whether the error is about a variable or file entry that only backends read. It stops no run. */
export function isAboutBackend(error: RankzeroError): boolean {
  const { setting, from } = error.detail
  return from !== 'flag' && (isAboutUnused(error, []) || SHARED.includes(setting as SettingName))
}

/** The same sources, in which an invalid variable of an unused backend counts as not set. */
export function ignoringUnused(sources: Sources): Sources {
  const backends = findSetting('backend', sources).value
  return ignoring(sources, (error) => error.detail['from'] !== 'flag' && isAboutUnused(error, backends))
}

/** The same for the variables of all backends, which the aggregator reports. */
export const ignoringBackends = (sources: Sources): Sources => ignoring(sources, isAboutBackend)

function ignoring(sources: Sources, isIgnored: (error: RankzeroError) => boolean): Sources {
  const onInvalid = (error: RankzeroError): void => {
    if (!isIgnored(error)) throw error
  }
  return { ...sources, onInvalid }
}

/** The user and password in the variable that names the MLflow server, which MLflow sends as basic auth. */
export function mlflowUrlLogin({ env }: Sources): { user: string; password: string } | null {
  const url = settingOf('mlflowUrl').env.map((variable) => env[variable]).find(Boolean)?.trim() ?? ''
  if (!/^https?:/i.test(url) || !URL.canParse(url)) return null
  const { username, password } = new URL(url)
  return username === '' && password === '' ? null : { user: decoded(username), password: decoded(password) }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text // A percent sign that is no escape stands for itself.
  }
}
