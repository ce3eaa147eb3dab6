/** Options of a command that are settings: each is written in config/settings.ts alone. */
import { Option, type Command } from 'commander'
import { fileNameOf, settingOf, shownDefault } from '../../config/find.ts'
import { SECTIONS, SETTING_NAMES, type SettingName } from '../../config/settings.ts'
import { addBackends } from './backend-names.ts'

/** Every command has them. */
export const SHARED = ['dir', 'config'] as const satisfies SettingName[]

const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

/** With the variable that says the same. */
export function addShared(command: Command): Command {
  for (const name of SHARED) {
    const { flag, help, env } = settingOf(name)
    const usual = shownDefault(name).replace(/,.*/, '')
    command.option(flag!, `${capitalized(help)} (env: ${env[0]}, default: ${usual})`)
  }
  return command
}

/** All others, by section. */
export function addSettings(command: Command): Command {
  for (const [title, section] of Object.entries(SECTIONS)) {
    for (const name of Object.keys(section) as SettingName[]) {
      if (SHARED.some((shared) => shared === name)) continue
      for (const option of optionsOf(name)) command.addOption(option.helpGroup(`${title}:`))
    }
  }
  return command
}

function optionsOf(name: SettingName): Option[] {
  const { flag, no, help, shown } = settingOf(name)
  if (flag === undefined) return []
  if (flag.startsWith('--no-')) return [new Option(flag, capitalized(no ?? help))]
  // What depends on other things is told by the page of settings.
  const usual = shown === undefined ? shownDefault(name) : 'none'
  const told = ['none', 'no'].includes(usual) ? '' : ` (default: ${usual})`
  const negated = flag.replace(/^--([\w-]+).*/, '--no-$1')
  const more = no === undefined ? [] : [new Option(negated, capitalized(no))]
  const option = new Option(flag, `${capitalized(help)}${told}`)
  return [name === 'backend' ? option.argParser(addBackends) : option, ...more]
}

/** What was typed, by the names of settings; commander has a value for options that were not, too. */
export function typedSettings(command: Command): Partial<Record<SettingName, unknown>> {
  const typed = SETTING_NAMES.filter((name) => command.getOptionValueSource(fileNameOf(name)) === 'cli')
  return Object.fromEntries(typed.map((name) => [name, command.getOptionValue(fileNameOf(name))]))
}
