/**
 * Room config, second half: the schema of complete settings. Everybody but a trainer resolves here, and
 * settings that came from another process are checked here.
 */
import { z } from 'zod'
import { RankzeroError } from '../base/errors.ts'
import { findSetting, settingOf, shortened, type Origin, type Sources } from './find.ts'
import { SETTING_NAMES, type SettingName, type Settings } from './settings.ts'

const ms = z.number().int().min(0).max(2 ** 31 - 1)
const text = z.string().min(1)
const path = z.string().startsWith('/')

/** By the type of a kind. */
const TYPES = {
  text, path, ms,
  bytes: z.number().int().min(0),
  count: z.number().int().min(1),
  step: z.number().int().min(0),
  flag: z.boolean(),
  texts: z.array(text),
  rate: z.strictObject({ max: z.number().int().min(1), windowMs: z.number().int().min(1) }),
  key: z.union([
    z.strictObject({ env: text }), z.strictObject({ file: path, at: text.optional() }),
    z.strictObject({ command: z.array(text).min(1) }),
  ]),
}

function checkOf(name: SettingName): z.ZodType {
  const { kind: { type }, initial } = settingOf(name)
  // The server is '' where MLFLOW_TRACKING_URI names files or a database.
  if (name === 'mlflowUrl' || name === 'wandbUrl') return z.string().nullable()
  const check = typeof type === 'string' ? TYPES[type] : z.enum(type)
  return initial === null ? check.nullable() : check
}

const SettingsSchema = z.strictObject(
  Object.fromEntries(SETTING_NAMES.map((name) => [name, checkOf(name)]))) as unknown as z.ZodType<Settings>

export interface Resolved {
  settings: Settings
  origins: Record<SettingName, Origin>
  /** One line per value that a higher source overruled, for a single report. */
  differences: string[]
}

/**
 * All settings from their sources, with the origin of each.
 * @throws RankzeroError USAGE naming value, place and remedy.
 */
export function resolveSettings(sources: Sources): Resolved {
  const values: Partial<Record<SettingName, unknown>> = {}
  const origins: Partial<Record<SettingName, Origin>> = {}
  const differences: string[] = []
  for (const name of SETTING_NAMES) {
    const found = findSetting(name, sources)
    values[name] = found.value
    origins[name] = found.origin
    for (const other of found.overruled) {
      const [is, not] = [found.value, other.value].map(shortened)
      differences.push(`${name} is '${is}' from ${found.origin.place}, not '${not}' `
        + `from ${other.origin.place}`)
    }
  }
  return { settings: checkSettings(values), origins: origins as Record<SettingName, Origin>, differences }
}

/** Complete settings as another process handed them over. @throws RankzeroError USAGE naming the fields. */
export function checkSettings(values: unknown): Settings {
  const parsed = SettingsSchema.safeParse(values)
  if (parsed.success) return parsed.data
  const fields = parsed.error.issues.map((issue) => `${issue.path.join('.') || 'settings'}: ${issue.message}`)
  throw new RankzeroError('USAGE', `invalid settings: ${fields.join('; ')}`,
    'Run the same version of rankzero everywhere; rankzero doctor shows where each setting comes from.')
}
