/** How much room a text takes on a terminal, in cells; colours take none. */

const COLOUR = /\u001b\[[0-9;]*m/
const PART = /\u001b\[[0-9;]*m|[^\u001b]/gu
const WIDE = new RegExp('[\\u1100-\\u115f\\u2e80-\\ua4cf\\uac00-\\ud7a3\\uf900-\\ufaff\\ufe30-\\ufe6f'
  + '\\uff00-\\uff60\\uffe0-\\uffe6\\u{1f300}-\\u{1faff}\\u{20000}-\\u{3fffd}]', 'u')
const NONE = /[\p{M}\u200b-\u200f\ufe00-\ufe0f]/u
const END = '\u001b[0m'

const cellsOf = (part: string): number => COLOUR.test(part) || NONE.test(part) ? 0 : WIDE.test(part) ? 2 : 1

/** The line as far as `columns` go, with a mark where something is missing. */
export function cutLine(line: string, columns: number): string {
  let [cells, kept, hasColour] = [0, '', false]
  for (const [part] of line.matchAll(PART)) {
    const more = cellsOf(part)
    if (cells + more > columns) return `${cells < columns ? kept : shorter(kept)}…${hasColour ? END : ''}`
    cells += more
    kept += part
    hasColour ||= COLOUR.test(part)
  }
  return line
}

const shorter = (text: string): string => {
  const parts = text.match(PART) ?? []
  const last = parts.findLastIndex((part) => cellsOf(part) > 0)
  return parts.filter((_, at) => at !== last).join('')
}

/** In lines of at most `columns`, broken between words where there are any. Colours go on over a break. */
export function wrapText(text: string, columns: number): string[] {
  const lines = ['']
  let room = columns
  for (const word of text.split(/(?<= )/)) {
    const cells = widthOf(word.trimEnd())
    if (cells > room && room < columns) {
      lines.push('')
      room = columns
    }
    for (const [part] of word.matchAll(PART)) {
      if (cellsOf(part) > room && part !== ' ') {
        lines.push('')
        room = columns
      }
      lines[lines.length - 1] += part
      room -= cellsOf(part)
    }
  }
  return lines.map((line) => line.trimEnd())
}

export const widthOf = (text: string): number =>
  [...text.matchAll(PART)].reduce((sum, [part]) => sum + cellsOf(part), 0)
