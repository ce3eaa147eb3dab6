/** Parses a netrc file as Python's netrc module does for wandb. Pure. */

const TOKEN = /\s*(?:"((?:[^"\\]|\\.)*)"|((?:[^\s\\]|\\.)+))/sy
const REST_OF_LINE = /[^\r\n]*/y
/** A macro ends with an empty line. */
const MACRO = /.*?(?:\n\r?\n|$)/sy

/** The password for `machine`, or else that of the `default` entry; '' if there is none. */
export function passwordIn(text: string, machine: string): string {
  let at = 0
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const match = pattern.exec(text)
    at += match?.[0].length ?? 0
    return match
  }
  const next = (): string | undefined => {
    const [, quoted, plain] = take(TOKEN) ?? []
    return (quoted ?? plain)?.replaceAll(/\\(.)/gs, '$1')
  }
  const passwords = new Map<string, string>()
  let entry = ''
  for (let word = next(); word !== undefined; word = next()) {
    // Only in place of a keyword does `#` begin a comment, so a password may begin with one.
    if (word.startsWith('#')) take(REST_OF_LINE)
    else if (word === 'macdef') take(MACRO)
    else if (word === 'password') passwords.set(entry, next() ?? '')
    else if (['login', 'user', 'account'].includes(word)) next()
    else if (word === 'machine' || word === 'default') {
      entry = word === 'default' ? word : (next() ?? '')
      passwords.set(entry, '')
    }
  }
  return passwords.get(machine) ?? passwords.get('default') ?? ''
}
