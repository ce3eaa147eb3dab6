/** Tells the job what the run's metadata does not show as the script gave it. */
import { printable } from '../base/printable.ts'
import type { Notice } from '../journal/notices.ts'
import type { RunStatus } from '../record/run-status.ts'
import { HIDDEN } from '../record/secret-names.ts'
import type { State } from '../state/index.ts'
import type { Part } from './part.ts'

const NAMED_MAX = 20
const DIFFERENT_NAMES =
  'the ranks of this job pass different names to init(), but they log to one run, and their values are ' +
  'merged. If they are separate trainings, call init(rank=0, world_size=1) in each'

/** Independent tasks of one launcher look like ranks. Their names are the only sign, and no proof. */
export const differentNames = (state: State): Part => ({
  get notices() {
    const launch = state.roster.recent.findLast((one) => one.launch?.kind === 'ranks')?.launch
    const names = (launch?.members ?? []).map((one) => (one.unpack().open as { name?: unknown } | null)?.name)
    const isMixed = new Set(names.filter((name) => name !== undefined)).size > 1
    return isMixed && launch?.worldSize !== 1 ? [{ id: 'names', line: DIFFERENT_NAMES }] : []
  },
})

/** The dotted names below `name` whose text has a redacted part. */
function redactedIn(name: string, value: unknown): string[] {
  if (typeof value === 'string') return value.includes(HIDDEN) ? [name] : []
  if (typeof value !== 'object' || value === null) return []
  const nameOf = (key: string): string => (Array.isArray(value) ? name : `${name}.${key}`)
  return Object.entries(value).flatMap(([key, each]) => redactedIn(nameOf(key), each))
}

const redactedOf = ({ params, name, group, notes, tags = [] }: RunStatus): string[] => [
  ...params.flatMap(({ key, value }) => redactedIn(`hyperparameter ${key}`, value)),
  ...Object.entries({ name, group, notes }).flatMap(([what, text]) => redactedIn(`the run's ${what}`, text)),
  ...tags.flatMap((tag) => redactedIn(`tag '${tag}'`, tag)),
]

/** Agents redact on every node, so the status is the one place where each is seen once. */
export function redactions(): Part {
  const [told, notices]: [Set<string>, Notice[]] = [new Set(), []]
  return {
    notices,
    statusWritten(status) {
      if (told.size >= NAMED_MAX) return
      const fresh = [...new Set(redactedOf(status))].filter((one) => !told.has(one)).slice(0, NAMED_MAX)
      if (fresh.length === 0) return
      for (const one of fresh) told.add(one)
      const line =
        `stored ${HIDDEN} in place of what looks like a secret in: ${fresh.join(', ')}. ` +
        'The script keeps the real value. If it is no secret, see docs/reference/security.md#redaction'
      notices.push({ id: `redacted:${fresh.join()}`, line: printable(line) })
    },
  }
}
