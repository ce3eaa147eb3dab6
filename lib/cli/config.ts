import type { Command } from 'commander'
import { ignoringUnused } from '../config/backend-settings.ts'
import { fileNameOf, findSetting, isKey, writtenOf, type Found } from '../config/find.ts'
import { SETTING_NAMES } from '../config/settings.ts'
import { referenceText, type KeyRef } from '../config/values.ts'
import { EXIT } from '../base/errors.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { bare, command, type Exit } from './define.ts'
import { table, tell } from './io/output.ts'
import { commandConfig, commandSources, configProblems } from './options/sources.ts'

interface Flags {
  origin?: true
  json?: true
}

interface Shown {
  name: string
  value: unknown
  from: string
  place: string
  overruled: readonly { value: unknown; place: string }[]
  isKey: boolean
}

export const configCommand = (exit: Exit): Command => bare('config')
  .description('Inspect the settings that apply in this environment. Flags of rankzero run override them.')
  .addCommand(command('show')
    .summary('Show every setting and its value')
    .description('Show every setting and the value that rankzero run would use here without flags.')
    .option('--origin', 'Also show the source of each value and the values that it overrides')
    .option('--json', 'Print one JSON object with the fields settings, central and problems')
    .addHelpText('after', `
For API keys and other credentials, only the location is shown; the value is never read. Invalid values in a
configuration file are ignored and reported on stderr, and the exit status is then 2. File locations, formats
and setting names are described in the manual, under Configuration.

Example:
  rankzero config show --origin`)
    .action(async (flags: Flags, own: Command) => {
      const { dir } = own.opts<{ dir?: string }>()
      const sources = ignoringUnused({ ...commandSources(), flags: { dir } })
      const settings = SETTING_NAMES.map((name) => {
        const { value, origin, overruled } = findSetting(name, sources) as Found<unknown>
        const written = (each: unknown): unknown => withoutSecrets(writtenOf(name, each as never))
        const others = overruled.map((other) => ({ value: written(other.value), ...other.origin }))
        return {
          name: fileNameOf(name), value: written(value), ...origin, overruled: others, isKey: isKey(name),
        }
      })
      // Together they must be what other processes take. It has zod, which no other command waits for.
      const { resolveSettings } = await import('../config/schema.ts')
      resolveSettings(sources)
      const text = flags.json === true ? jsonText(settings) : tableText(settings, flags.origin === true)
      process.stdout.write(text)
      for (const problem of configProblems()) tell(problem)
      if (configProblems().length > 0) exit(EXIT.usage)
    }))

function jsonText(settings: readonly Shown[]): string {
  const config = commandConfig()
  const copy = config?.central?.copy ?? null
  return `${JSON.stringify({
    settings: settings.map(({ isKey: _, ...one }) => one),
    central: config?.central == null ? null : {
      url: config.central.url, at: copy?.at ?? null, etag: copy?.etag ?? null, stale: config.stale,
    },
    problems: configProblems().map(({ message, remedy }) => ({ message, remedy })),
  })}\n`
}

function tableText(settings: readonly Shown[], origin: boolean): string {
  const rows = settings.map(({ name, value, place, overruled, isKey }) => {
    const shown = (each: unknown): string | null => each === null ? null
      : isKey ? referenceText(each as KeyRef) : typeof each === 'string' ? each : JSON.stringify(each)
    const others = overruled.map((other) => `${other.place} (${shown(other.value)})`)
    const more = others.length === 0 ? '' : `, overrides ${others.join(', ')}`
    return [name, shown(value), ...origin ? [`${place}${more}`] : []]
  })
  return table(['setting', 'value', ...origin ? ['from'] : []], rows)
}
