/** Errors are written for the command line. A launcher's user has passed options, not flags. */
import { fileNameOf, flagOf } from '../config/find.ts'
import { SETTING_NAMES } from '../config/settings.ts'

const OPTION_OF_FLAG = new Map(SETTING_NAMES.map((name) => [flagOf(name), fileNameOf(name)]))
const OPTIONS = new Set([...SETTING_NAMES.map(fileNameOf), 'worldSize', 'localWorldSize'])

/** Quoted values, paths and suggested commands stay as they are. */
const WORDS = /(?<!\w)'[^']*'|"[^"]*"|\S*\/\S*|rankzero [a-z][^;]*|(--[a-z-]+)|\b([a-z]+(?:[A-Z][a-z]+)+)\b/g

const snakeCaseOf = (name: string): string => name.replaceAll(/[A-Z]/g, (upper) => `_${upper.toLowerCase()}`)

export const spelled = (option: string, isSnakeCase: boolean): string =>
  isSnakeCase ? snakeCaseOf(option) : option

export function withOptionNames(text: string, isSnakeCase: boolean): string {
  return text.replaceAll(WORDS, (word, flag: string | undefined, camelCase: string | undefined) => {
    const option = flag === undefined ? camelCase : OPTION_OF_FLAG.get(flag)
    return option !== undefined && OPTIONS.has(option) ? spelled(option, isSnakeCase) : word
  })
}
