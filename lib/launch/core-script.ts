/**
 * What keeps a script from being started: its first line as the kernel and `env` read it. Pure.
 *
 * In: its first bytes (latin1), its path, who is there. Out: why not, with the remedy; null: nothing to see.
 */
const MARK = '\u00ef\u00bb\u00bf'

export function brokenScript(
  first: string, path: string, isThere: (program: string) => boolean,
): { why: string; remedy: string } | null {
  const marked = first.startsWith(MARK)
  const [line = ''] = (marked ? first.slice(MARK.length) : first).split('\n')
  const [, program = '', rest = ''] = /^#![ \t]*([^ \t]+)[ \t]*(.*)$/s.exec(line) ?? []
  // A shell runs what has no such line, and is what most scripts are for.
  if (program === '' || (marked && /\b(ba|da|k|z)?sh\b/.test(line))) return null
  if (marked) {
    return {
      why: 'it begins with a byte-order mark, so its #! line is ignored',
      remedy: `save it as UTF-8 without one: sed -i '1s/^\\xEF\\xBB\\xBF//' ${path}`,
    }
  }
  const byEnv = /(^|\/)env$/.test(program)
  // What takes it for an option may know better: perl does.
  if (program.endsWith('\r') || (byEnv && rest.endsWith('\r'))) {
    return {
      why: 'it has Windows line endings, so its interpreter is not found',
      remedy: `sed -i 's/\\r$//' ${path}`,
    }
  }
  const [wanted = ''] = byEnv ? rest.replace(/^-S\s*/, '').split(/\s+/) : []
  const missing = [program, ...(/^[^-=][^=]*$/.test(wanted) ? [wanted] : [])].find((name) => !isThere(name))
  if (missing === undefined) return null
  return {
    why: `its interpreter ${missing} does not exist`,
    remedy: `install ${missing}, or change the #! line of ${path}`,
  }
}
