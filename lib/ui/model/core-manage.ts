/** The requests and answers of the routes that change runs. Pure. */

/** Absent fields stay as they are. */
export interface RunChange {
  /** '' restores the logged name. */
  name?: string
  /** '' restores the logged group. */
  group?: string
  notes?: string
  /** The name or notes that the user has edited. If another edit has replaced them, this one is refused. */
  replaces?: string
  addTags?: string[]
  removeTags?: string[]
  archived?: boolean
}

export const STALE_EDIT = 'someone else has edited this meanwhile'

export interface EditedRun {
  run: string
  dir: string
  name: string
  group: string | null
  tags: string[]
  notes: string | null
  archived: boolean
}

/** The files in a run's directory that rankzero did not write. */
export interface ForeignFiles {
  count: number
  bytes: number
  largest: { path: string; bytes: number }[]
}

/** Such as `2 files that rankzero did not write (3.0 MiB): best.pt (3.0 MiB), notes.txt (12 B)`. */
export function foreignFilesText(
  { count, bytes, largest }: ForeignFiles,
  size: (bytes: number) => string,
): string {
  const names = largest.map((one) => `${one.path} (${size(one.bytes)})`)
  const more = count > largest.length ? ` and ${count - largest.length} more` : ''
  const what =
    count === 1
      ? 'a file that rankzero did not write'
      : `${count} files that rankzero did not write (${size(bytes)})`
  return `${what}: ${names.join(', ')}${more}`
}

export interface Removal {
  run: string
  dir: string
  name: string
  /** Some of the run's data has not reached its ledger or a backend. */
  undelivered: boolean
  /** If `dir` is a symbolic link, its target. Only the link is deleted. */
  linkTo: string | null
  /** They are deleted with the run. Absent if there are none. */
  foreignFiles?: ForeignFiles
  /** The run has media or other assets, which stay in the store until `artifacts gc`. */
  keepsAssets?: true
}

/** `id` is the ID of a listed run. Each throws a RankzeroError if it is refused. */
export interface RunManager {
  edit(id: string, change: RunChange): Promise<EditedRun>
  checkRemoval(id: string): Removal
  remove(id: string): Promise<Removal>
}

/** `GET api/access`: whether this browser may change runs. */
export interface Access {
  write: 'allowed' | 'needs-token' | 'read-only'
}

/** `GET api/removal?run=ID` */
export type RemovalCheck = Removal | { refused: string }

/** The routes that accept POST. The body of the first two is `run` with, for `edit`, a RunChange. */
export const WRITING_PATHS: readonly string[] = [
  '/api/edit',
  '/api/remove',
  '/api/set-viewer',
  '/api/set-view',
]

const isText = (value: unknown): boolean => typeof value === 'string'
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.every(isText)
const FIELDS = new Map([
  ['run', isText],
  ['name', isText],
  ['group', isText],
  ['notes', isText],
  ['replaces', isText],
  ['addTags', isTexts],
  ['removeTags', isTexts],
  ['archived', (value) => typeof value === 'boolean'],
])

/** The request, or a text that says what is wrong with it. */
export function parseWrite(body: string): (RunChange & { run: string }) | string {
  let value: unknown
  try {
    value = JSON.parse(body)
  } catch {
    return 'the request body is not valid JSON'
  }
  if (typeof value !== 'object' || value === null || !('run' in value)) return 'the request names no run'
  const wrong = Object.entries(value).find(([name, field]) => FIELDS.get(name)?.(field) !== true)
  if (wrong === undefined) return value as RunChange & { run: string }
  return `the field ${JSON.stringify(wrong[0])} is unknown or has the wrong type`
}
