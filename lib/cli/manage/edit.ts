/** Writes a run's edits file: its name, group, tags and notes, and whether it is archived. */
import { existsSync } from 'node:fs'
import { readersOf } from '../../ledger/run-directory.ts'
import { ledgerPath, runTablePath } from '../../ledger/run-paths.ts'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { parseJson } from '../../base/subprocess.ts'
import { replaceFile } from '../../base/temporary.ts'
import { count } from '../../base/terminal.ts'
import { writeRunTable } from '../../indexer/run-table.ts'
import { syncDirectory } from '../../ledger/durable.ts'
import { editsOf, editsPath, lockEdits, readEdits, type RunEdits } from '../../query/edits.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { lookAt, type ShownStatus } from '../../reader/live-status.ts'
import { Viewer } from '../../reader/status-watcher.ts'
import { secretsOf } from '../../record/secret-names.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import { STALE_EDIT, type EditedRun, type RunChange } from '../../ui/model/core-manage.ts'
import { EDITED_TAGS_MAX, RUN_NAME_CHARS_MAX, RUN_NOTES_CHARS_MAX, RUN_TAG_CHARS_MAX } from '../limits.ts'
import { mustBeWritable } from './target.ts'

/**
 * @param onSecret Is told, before anything is stored, that a text would be stored with `***` in it.
 * @throws RankzeroError USAGE for an invalid value; COLLISION for a stale edit; OUTPUT, DAMAGED or LOCK_HELD
 * if it cannot be stored.
 */
export async function editRun(
  found: FoundRun,
  change: RunChange,
  onSecret: (excerpt: string) => void = () => {},
): Promise<EditedRun> {
  const valid = validated(change, onSecret)
  mustBeWritable(found, found.dir)
  const logged = await new Viewer(found).picture()
  const lock = await lockEdits(found.dir)
  try {
    const textOf = (edits: RunEdits): string =>
      `${JSON.stringify(changed(edits, valid, logged?.tags ?? []), null, 2)}\n`
    const bucket = isBucketRun(found.dir) ? await import('../../bucket/manage.ts') : null
    const uploaded = await bucket?.editInBucket(found.dir, (text) =>
      textOf(editsOf(parseJson(text ?? '') ?? {})),
    )
    store(found.dir, uploaded ?? textOf(storedEdits(found.dir)))
    return editableOf(found, lookAt(found, logged))
  } finally {
    lock.release({ unlink: true })
  }
}

export function editableOf({ run, dir }: FoundRun, status: ShownStatus): EditedRun {
  const { name, group = null, tags = [], notes = null, archived = false } = status
  return { run, dir, name: name === run ? '' : name, group, tags, notes, archived }
}

function validated(change: RunChange, onSecret: (excerpt: string) => void): RunChange {
  const { name, group, notes, addTags = [] } = change
  const redacted = (text: string): string => {
    const safe = withoutSecrets(text, secretsOf(process.env))
    if (safe !== text) onSecret(safe.split(/\s+/).find((word) => !text.includes(word)) ?? '***')
    return safe
  }
  if (name?.trim() === 'latest') {
    throw new RankzeroError(
      'USAGE',
      '"latest" always means the newest run, so nothing was changed',
      'use another name',
    )
  }
  const tags = addTags.map((tag) => redacted(oneLine('a tag', tag, RUN_TAG_CHARS_MAX)))
  if (tags.includes('')) throw new RankzeroError('USAGE', 'a tag is empty', 'specify at least one character')
  return {
    ...change,
    name: name && oneLine('the name', name, RUN_NAME_CHARS_MAX),
    group: group && oneLine('the group', group, RUN_NAME_CHARS_MAX),
    notes: notes && redacted(bounded('the note', notes, RUN_NOTES_CHARS_MAX)),
    addTags: tags,
  }
}

function bounded(what: string, text: string, most: number): string {
  const trimmed = text.trim()
  const { length } = Array.from(trimmed)
  if (length <= most) return trimmed
  throw new RankzeroError(
    'USAGE',
    `${what} has ${count(length)} characters, so nothing was changed`,
    `use at most ${count(most)}`,
  )
}

function oneLine(what: string, text: string, most: number): string {
  const trimmed = bounded(what, text, most)
  if (!/\p{Cc}/u.test(trimmed)) return trimmed
  throw new RankzeroError(
    'USAGE',
    `${what} contains a line break or control character, so nothing was changed`,
    'use one line of text',
  )
}

function storedEdits(dir: string): RunEdits {
  const edits = readEdits(dir)
  if (edits !== null || !existsSync(editsPath(dir))) return edits ?? {}
  throw new RankzeroError(
    'DAMAGED',
    `cannot read ${editsPath(dir)}, so nothing was changed`,
    'repair the file, or delete it to discard the earlier edits',
  )
}

function changed(edits: RunEdits, change: RunChange, loggedTags: readonly string[]): RunEdits {
  const { name = edits.name, group = edits.group, notes = edits.notes, archived = edits.archived } = change
  const field = change.notes === undefined ? 'name' : 'notes'
  // Without a stored edit, the user has seen the logged text, which stays in the ledger.
  if (change.replaces !== undefined && ![undefined, change.replaces, change[field]].includes(edits[field])) {
    throw new RankzeroError(
      'COLLISION',
      `${STALE_EDIT}, so nothing was changed`,
      'merge both texts, and save again',
    )
  }
  const [add, remove] = [new Set(change.addTags), new Set(change.removeTags)]
  const addedTags = [...new Set([...(edits.addedTags ?? []).filter((tag) => !remove.has(tag)), ...add])]
  const hidden = new Set([...(edits.removedTags ?? []), ...loggedTags.filter((tag) => remove.has(tag))])
  if (addedTags.length > EDITED_TAGS_MAX) {
    throw new RankzeroError(
      'USAGE',
      `the run would have ${count(addedTags.length)} added tags, so nothing was changed`,
      `add at most ${EDITED_TAGS_MAX}`,
    )
  }
  const removedTags = [...hidden].filter((tag) => !add.has(tag))
  const labels = { name: name || undefined, group: group || undefined }
  return { ...labels, notes, addedTags, removedTags, archived: archived || undefined }
}

function store(dir: string, text: string): void {
  const path = editsPath(dir)
  try {
    const mode = readersOf(ledgerPath(dir))
    replaceFile(path, text, { mode, flush: true })
    syncDirectory(dir)
    if (existsSync(runTablePath(dir))) writeRunTable(dir)
  } catch (cause) {
    throw new RankzeroError(
      'OUTPUT',
      `cannot write ${path}: ${messageOf(cause)}`,
      'check the free space and the permissions of the run directory',
      { cause },
    )
  }
}
