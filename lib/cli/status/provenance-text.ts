/** The line of `rankzero status` that says what made the run, and in what ranks differ. */
import { plural } from '../../base/terminal.ts'
import type { LeftOut, MadeBy, Provenance } from '../../record/provenance.ts'
import { style } from '../io/output.ts'

/** The first of these that a group of ranks has tells most; the others often follow from it. */
const OTHER: readonly (readonly [fact: keyof MadeBy, words: string])[] = [
  ['commit', 'a different commit'], ['patch', 'different uncommitted changes'],
  ['changed', 'different uncommitted changes'], ['untracked', 'different untracked files'],
  ['branch', 'a different branch'], ['python', 'a different Python'], ['node', 'a different Node'],
  ['packages', 'different packages'], ['command', 'a different command'],
  ['directory', 'a different directory'], ['remote', 'a different remote'], ['gpus', 'different GPUs'],
  ['gpuDriver', 'a different GPU driver'], ['os', 'a different OS'],
]
const COMMIT_CHARS = 7
const VALUE_CHARS_MAX = 40
const LISTED_MAX = 3

/** Nothing where git knows nothing of the program, and all ranks are alike. */
export function provenanceFields(made: Provenance | undefined): [string, string][] {
  if (made === undefined) return []
  const others = differences(made)
  const code = 'commit' in made ? [codeText(made)] : []
  if (made.leftOut !== undefined) code.push(`not saved: ${leftOutText(made.leftOut)}`)
  const parts = others.length === 0 ? code : [...code, othersText(others)]
  return parts.length === 0 ? [] : [['code', parts.join('; ')]]
}

/** `1a2b3c4 on main, 2 files changed`. */
function codeText({ commit, branch, changed, untracked = [], leftOut }: Provenance): string {
  const what = commit === null ? 'no commit yet' : String(commit).slice(0, COMMIT_CHARS)
  const parts = [branch === undefined ? what : `${what} on ${branch}`]
  if (changed !== undefined && changed > 0) parts.push(`${plural(changed, 'file')} changed`)
  if (untracked.length > 0) parts.push(`${unknownText(untracked)} not in git`)
  if (changed === 0 && untracked.length === 0 && leftOut === undefined) parts.push('unchanged')
  return parts.join(', ')
}

function leftOutText([first, ...more]: readonly LeftOut[]): string {
  return `${first?.path} (${first?.why})${more.length === 0 ? '' : ` and ${more.length} more (see --json)`}`
}

const unknownText = (untracked: readonly string[]): string => untracked.includes('./') ? 'script directory'
  : untracked.length === 1 ? untracked[0]! : plural(untracked.length, 'file')

/** Each group of ranks with what tells most of how it differs. */
function differences({ differs = [] }: Provenance): string[] {
  const seen = new Set<string>()
  return OTHER.flatMap(([fact, words]) => differs.filter((one) => one.fact === fact).flatMap((one) => {
    const { ranks, value } = one
    if (seen.has(`${ranks} ${words}`)) return []
    seen.add(`${ranks} ${words}`)
    const is = /[-,]/.test(ranks) ? 'ranks' : 'rank'
    return [`${is} ${ranks} ${is === 'rank' ? 'has' : 'have'} ${words}${valueText(fact, value)}`]
  }))
}

function othersText(others: readonly string[]): string {
  const more = others.length - LISTED_MAX
  const text = others.slice(0, LISTED_MAX).join('; ')
  return style('yellow', more > 0 ? `${text}; ${plural(more, 'more difference')} (see --json)` : text)
}

function valueText(fact: keyof MadeBy, value: unknown): string {
  if (value === null || fact === 'patch' || fact === 'changed') return ''
  const text = fact === 'commit' ? String(value).slice(0, COMMIT_CHARS)
    : typeof value === 'string' ? value : Array.isArray(value) ? value.join(', ')
      : Object.entries(value as object).map(([name, one]) => `${name} ${one ?? 'missing'}`).join(', ')
  const short = text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX - 1)}…` : text
  return `: ${short}`
}
