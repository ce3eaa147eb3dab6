/** `sync --backend`: what is checked and fetched before a stored run goes to a new destination. */
import { isOfEntries, isOfEvents, takesFilesOnly } from '../../backend/index.ts'
import { checkBackends } from '../../backend/open.ts'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { say } from '../../base/terminal.ts'
import { findSetting } from '../../config/find.ts'
import { sourceOfRun } from '../../ledger/source.ts'
import { openToRead } from '../../query/index.ts'
import { assetsIn } from '../../query/streams/asset-reader.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { lookAt } from '../../reader/live-status.ts'
import { commandLine } from '../../record/command-line.ts'
import { omissionText } from '../../record/omissions.ts'
import { commandSources } from '../options/sources.ts'
import type { Delivered, Target } from './deliver.ts'

/** Those of `names` that the run does not have. */
function lackingOf(found: FoundRun, names: readonly string[]): string[] {
  const wanted = names.filter((name) => name !== 'local')
  const backends = wanted.length === 0 ? [] : lookAt(found).backends
  return wanted.filter((name) => !backends.some((one) => one.name === name))
}

/** Sets `added` of each target. */
export async function addTo(targets: readonly Target[], names: readonly string[]): Promise<void> {
  for (const target of targets) {
    const { run, runDir: dir } = target
    target.added = run === null || dir === null ? names : lackingOf({ run, dir }, names)
  }
  await mustWork([...new Set(targets.flatMap(({ added = [] }) => added))])
  for (const { run, runDir: dir, added = [] } of targets)
    if (run !== null && dir !== null && added.length > 0) fetchFiles({ run, dir })
}

/** Says so if the run has not got these backends. */
export function wasAdded({ run, dir, state }: Delivered, names: readonly string[]): boolean {
  const lacking = run === null || dir === null ? names : lackingOf({ run, dir }, names)
  if (lacking.length > 0)
    say(`nothing was sent to ${lacking.join(', ')}, because the run is ${state}; try again after its end`)
  return lacking.length === 0
}

/** A run keeps a backend for good, so a wrong address or key is refused before it is added. */
export async function mustWork(names: readonly string[]): Promise<void> {
  for (const { name, findings } of await checkBackends(names, commandSources())) {
    const error = findings.find(({ level }) => level === 'error')
    if (error !== undefined)
      throw new RankzeroError('CONFIG', `nothing was sent to ${name}: ${error.what}`, error.remedy)
  }
}

/** Backends read a run's files from the local disk. */
function fetchFiles({ dir }: FoundRun): void {
  if (!isBucketRun(dir)) return
  const ledger = openToRead(dir)
  try {
    sourceOfRun(dir).media(assetsIn(ledger))
    sourceOfRun(dir).download({ is: 'attachments', dir })
  } finally {
    ledger.close()
  }
}

/** Prints the command for the backends that the environment or a file names, and that runs lack. */
export function suggestBackends(runs: readonly FoundRun[], words: readonly string[]): void {
  const { value } = findSetting('backend', { ...commandSources(), onInvalid: () => {} })
  const lacking = [...new Set(runs.flatMap((found) => lackingOf(found, value)))].join(',')
  if (lacking === '') return
  const command = commandLine(['rankzero', 'sync', ...words, '--backend', lacking])
  say(
    printable(`nothing was sent to ${lacking}, which the run did not use. To send it there, run: ${command}`),
  )
}

/** Returns whether all data has arrived. */
export async function syncFresh(
  found: FoundRun,
  names: readonly string[],
  isJson: boolean,
): Promise<boolean> {
  const { state, books, incomplete } = lookAt(found)
  if (state !== 'ended' || books.pending > 0 || incomplete !== undefined) {
    const what = state === 'ended' ? 'incomplete' : state
    throw new RankzeroError(
      'USAGE',
      `--fresh needs a whole run that has ended, but run ${found.run} is ${what}`,
      'wait for its end, and run rankzero sync without --fresh first',
    )
  }
  const { sendFresh } = await import('./fresh.ts')
  fetchFiles(found)
  let isWhole = true
  for (const name of names) {
    const copy = await sendFresh(found, name)
    const outcome = copy.complete ? 'sent' : 'partly sent'
    const place = copy.link === null ? '' : `: ${copy.link}`
    const line = `${found.run}  ${outcome} to ${name} as ${copy.run}${place}`
    process.stdout.write(`${isJson ? JSON.stringify({ ...found, fresh: copy }) : printable(line)}\n`)
    for (const one of copy.omissions) say(printable(`${name}: ${omissionText(one)}`))
    if (!copy.complete) say(printable(`${name}: ${copy.error}. Repeat the command to continue`))
    isWhole &&= copy.complete
  }
  return isWhole
}

export function mustTakeRows(names: readonly string[]): void {
  const other = names.find(
    (one) => one === 'local' || isOfEntries(one) || isOfEvents(one) || takesFilesOnly(one),
  )
  if (names.length > 0 && other === undefined) return
  const what = other === undefined ? '--fresh needs --backend' : `--fresh does not apply to ${other}`
  throw new RankzeroError('USAGE', what, 'name a tracker, as in --backend mlflow')
}
