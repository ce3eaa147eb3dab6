import { styleText } from 'node:util'
import { greatest } from '../../base/extremes.ts'
import { errnoOf, RankzeroError, messageOf } from '../../base/errors.ts'
import { say } from '../../base/terminal.ts'
import { withoutSecrets } from '../../record/secrets.ts'

/** What could not be written, whatever took it. */
export const notWritten = (path: string | null, error: unknown): RankzeroError =>
  new RankzeroError('OUTPUT', `could not finish writing ${path ?? 'the output'}: ${messageOf(error)}`,
    'free some disk space, or write to another location', { cause: error })

/**
 * Every failure of a command, in one form: what and where, then what to do about it. A reader that has had
 * enough (`| head`) is none.
 */
export function tell(error: unknown): number {
  if (error instanceof RankzeroError && error.code === 'OUTPUT' && errnoOf(error.cause) === 'EPIPE') return 0
  if (!(error instanceof RankzeroError)) {
    say(withoutSecrets(messageOf(error)))
    say('to do: this error is unexpected; please report it as a bug, including the message above')
    return 1
  }
  say(`${withoutSecrets(error.message)} [${error.code}]`)
  if (error.remedy !== '') say(`to do: ${error.remedy}`)
  return error.exit
}

/** A number, a duration in seconds, a size, or nothing. */
const NUMERIC = /^(–|[-+]?[\d.,]+(e[-+]\d+)?\*?( (m?s|([KMGT]i)?B|@\d+))?)$/

type Cell = string | number | null | undefined

/** Columns that hold numbers are set to the right. An empty table is an empty text. */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const cells = rows.map((row) => row.map((cell) => cell === null || cell === undefined ? '–' : String(cell)))
  const right = head.map((_, at) => cells.length > 0 && cells.every((row) => NUMERIC.test(row[at] ?? '')))
  const widths = head.map((name, at) => greatest(cells.map((row) => width(row[at] ?? '')), width(name)))
  const line = (row: readonly string[]): string => row.map((cell, at) => {
    const fill = ' '.repeat(Math.max(0, widths[at]! - width(cell)))
    return right[at] ? fill + cell : cell + fill
  }).join('  ').trimEnd()
  return [style('dim', line(head)), ...cells.map(line)].map((text) => `${text}\n`).join('')
}

/** In code points; names in wide scripts may stand a little out of line. */
const width = (text: string): number => /[\ud800-\udbff]/.test(text) ? [...text].length : text.length

type Style = Parameters<typeof styleText>[0]

/** Colour only where a person looks, and unless NO_COLOR is set. */
export function style(format: Style, text: string): string {
  return process.stdout.isTTY && !process.env['NO_COLOR'] ? styleText(format, text) : text
}

export { duration } from '../../base/terminal.ts'
