/**
 * Splits the script of `bash -c SCRIPT` into simple commands, without running it. Pure.
 *
 * It follows quotes, comments, here-documents, assignments and `$NAME`. Anything that only the running shell
 * can know, such as a command substitution or an unset variable, expands to UNKNOWN.
 */
import type { Env } from '../rank/index.ts'

/** Marks text whose value is not known. No argument or variable can contain it. */
export const UNKNOWN = '\0'

const SHELL = /(^|\/)(ba|da|k|z)?sh$/
/** Words that may precede a command without being its name. */
const KEYWORDS = new Set(['exec', 'export', 'command', 'if', 'then', 'else', 'do', '{', '!'])
/** Longer expansions are not launcher options, and repeated ones could grow exponentially. */
const VALUE_LENGTH_MAX = 4096

const EXPANSION = String.raw`\$\w+|\$\{[^}\n]*\}?|\$\([^)]*\)*|\x60[^\x60]*\x60?`
const TOKEN = new RegExp(
  [
    String.raw`<<<|<<-?[ \t]*['"\\]?(?<heredoc>\w+)['"]?`,
    String.raw`(?<separator>[\n;&|()])`,
    String.raw`(?<space>[ \t]+)`,
    String.raw`'(?<single>[^']*)'?`,
    String.raw`"(?<double>(?:\\.|[^"\\])*)"?`,
    String.raw`\\(?<escaped>.)`,
    `(?<expansion>${EXPANSION})`,
    '.',
  ].join('|'),
  'sy',
)
const IN_DOUBLE_QUOTES = new RegExp(String.raw`\\[\n"\\$\x60]|${EXPANSION}`, 'g')

export interface ShellCommand {
  words: string[]
  /** The environment with the script's assignments so far. */
  env: Env
}

/** The commands of `sh -c SCRIPT` that satisfy `wanted`; none if `argv` is not such a call. */
export function shellCommands(
  argv: readonly string[],
  env: Env,
  wanted: (words: readonly string[]) => boolean,
): ShellCommand[] {
  const option = argv.findIndex((word) => /^-[a-z]*c[a-z]*$/.test(word))
  if (option < 1 || !argv.slice(0, option).some((word) => SHELL.test(word))) return []
  const script = argv[argv[option + 1] === '--' ? option + 2 : option + 1] ?? ''
  const variables = new Map(Object.entries(env))
  const found: ShellCommand[] = []
  for (const words of split(script, variables)) {
    let at = 0
    for (; at < words.length; at++) {
      const [, name, value] = /^([A-Za-z_]\w*)=(.*)$/s.exec(words[at]!) ?? []
      if (name !== undefined) variables.set(name, value)
      else if (!KEYWORDS.has(words[at]!)) break
    }
    const command = words.slice(at)
    if (wanted(command)) found.push({ words: command, env: Object.fromEntries(variables) })
  }
  return found
}

type Variables = ReadonlyMap<string, string | undefined>

/** Lazy, so that each command is expanded with the assignments of the commands before it. */
function* split(script: string, variables: Variables): Generator<string[]> {
  let words: string[] = []
  let word: string | null = null
  let heredoc: string | null = null
  const endWord = (): void => {
    if (word !== null) words.push(word)
    word = null
  }
  const append = (text: string): void => {
    word = (word ?? '') + text
  }
  for (let at = 0; at < script.length;) {
    if (script[at] === '#' && word === null) {
      at = endOfLine(script, at)
      continue
    }
    TOKEN.lastIndex = at
    const match = TOKEN.exec(script)!
    const token = match.groups!
    at += match[0].length
    if (token.heredoc !== undefined) heredoc = token.heredoc
    else if (token.space !== undefined) endWord()
    else if (token.single !== undefined) append(token.single)
    else if (token.double !== undefined) append(expandQuoted(token.double, variables))
    else if (token.expansion !== undefined) {
      const value = expand(token.expansion, variables)
      const fields = /^\w+=/.test(word ?? '') ? [value] : value.split(/\s+/)
      for (const [i, field] of fields.entries()) {
        if (i > 0) endWord()
        if (field !== '') append(field)
      }
    } else if (token.separator !== undefined) {
      endWord()
      yield words
      words = []
      if (token.separator === '\n' && heredoc !== null) {
        at = endOfHeredoc(script, at, heredoc)
        heredoc = null
      }
    } else if (token.escaped !== '\n') append(token.escaped ?? match[0])
  }
  endWord()
  yield words
}

function expand(text: string, variables: Variables): string {
  const [, bare, braced, fallback] = /^\$(?:(\w+)|\{(\w+)(?::?-([^$]*))?\})$/.exec(text) ?? []
  const value = variables.get(bare ?? braced ?? '') || fallback
  return value === undefined || value.length > VALUE_LENGTH_MAX ? UNKNOWN : value
}

const expandQuoted = (text: string, variables: Variables): string =>
  text.replace(IN_DOUBLE_QUOTES, (part) =>
    part.startsWith('\\') ? part.slice(1).replace('\n', '') : expand(part, variables),
  )

function endOfLine(script: string, from: number): number {
  const end = script.indexOf('\n', from)
  return end < 0 ? script.length : end
}

function endOfHeredoc(script: string, from: number, delimiter: string): number {
  for (let at = from; at < script.length; at = endOfLine(script, at) + 1) {
    if (script.slice(at, endOfLine(script, at)).trim() === delimiter) return endOfLine(script, at)
  }
  return script.length
}
