/** The commands that change or delete runs: rename, tag, note, archive and rm. */
import { createInterface } from 'node:readline'
import type { Command } from 'commander'
import { RankzeroError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { plural, say } from '../../base/terminal.ts'
import { findSetting } from '../../config/find.ts'
import { lockDirsOf } from '../../lock/meeting.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { lookAt } from '../../reader/live-status.ts'
import { Viewer } from '../../reader/status-watcher.ts'
import {
  foreignFilesText,
  type EditedRun,
  type Removal,
  type RunChange,
  type RunManager,
} from '../../ui/model/core-manage.ts'
import { size } from '../artifacts/text.ts'
import { command, dirOf, type Exit, type Shared } from '../define.ts'
import { commandSources } from '../options/sources.ts'
import { editableOf, editRun } from './edit.ts'
import { Remover } from './remove.ts'
import { findTarget } from './target.ts'

interface Flags extends Shared {
  json?: true
  remove?: true
  undo?: true
  yes?: true
}

const LOCAL_ONLY = 'This works on live runs too. Trackers do not see the change.'

const newRemover = (): Remover => new Remover(lockDirsOf(findSetting('lockDir', commandSources())))

/** A dialog keeps the text, so its author can reword it. */
function refuseSecret(excerpt: string): never {
  const why = `the text seems to contain a secret at "${excerpt}", so nothing was changed`
  throw new RankzeroError('USAGE', why, 'remove it, or reword that part')
}

const warnOfSecret = (excerpt: string): void =>
  say(printable(`the text seems to contain a secret, so that part is stored as "${excerpt}"`))

/** The same operations for the dashboard. `find` resolves the ID of a listed run. */
export const managerOf = (find: (id: string) => FoundRun): RunManager => ({
  edit: (id, change) => editRun(find(id), change, refuseSecret),
  checkRemoval: (id) => newRemover().check(find(id)),
  remove: (id) => newRemover().remove(find(id)),
})

const editing = (name: string, summary: string): Command =>
  command(name)
    .description(`${summary}. ${LOCAL_ONLY}`)
    .option('--json', 'Print one JSON object per run: run, dir, name, group, tags, notes, archived')

/** All are resolved before the first is changed, and each is returned once. */
function targetsOf(words: readonly string[], flags: Flags): FoundRun[] {
  const all = words.map((word) => findTarget(dirOf(flags), word))
  return [...new Map(all.map((found) => [found.dir, found])).values()]
}

function report(flags: Flags, result: object, text: string): void {
  if (flags.json === true) process.stdout.write(`${JSON.stringify(result)}\n`)
  else say(printable(text))
}

async function edit(
  words: readonly string[],
  flags: Flags,
  change: RunChange,
  describe: (edited: EditedRun) => string,
): Promise<void> {
  for (const found of targetsOf(words, flags)) {
    const edited = await editRun(found, change, warnOfSecret)
    report(flags, edited, `run ${edited.run} ${describe(edited)}`)
  }
}

export const renameCommand = (): Command =>
  editing('rename', "Change a run's name")
    .argument('<RUN>', 'Run to rename; its ID and directory do not change')
    .argument('<NAME>', "New name; '' restores the logged name")
    .addHelpText('after', '\nExample:\n  rankzero rename latest baseline-lr3e-4')
    .action((run: string, name: string, flags: Flags) =>
      edit([run], flags, { name }, (edited) => (edited.name ? `is named ${edited.name}` : 'has no name')),
    )

export const tagCommand = (): Command =>
  editing('tag', "Add or remove a run's tags")
    .argument('<RUN>', 'Run to tag')
    .argument('<TAG...>', 'Tags to add')
    .option('--remove', 'Remove the tags instead, including logged ones')
    .addHelpText('after', '\nExamples:\n  rankzero tag latest baseline v2\n  rankzero tag latest --remove v2')
    .action((run: string, given: string[], flags: Flags) =>
      edit([run], flags, flags.remove === true ? { removeTags: given } : { addTags: given }, ({ tags }) =>
        tags.length === 0 ? 'has no tags' : `has ${plural(tags.length, 'tag')}: ${tags.join(', ')}`,
      ),
    )

export const noteCommand = (): Command =>
  editing('note', "Set or print a run's notes")
    .argument('<RUN>', 'Run to annotate')
    .argument('[TEXT]', "Text that replaces the notes; '' clears them (default: print the notes)")
    .addHelpText('after', "\nExample:\n  rankzero note latest 'Diverged after the warmup.'")
    .action(async (run: string, text: string | undefined, flags: Flags) => {
      if (text !== undefined) {
        return edit([run], flags, { notes: text }, ({ notes }) => (notes ? 'has new notes' : 'has no notes'))
      }
      const found = findTarget(dirOf(flags), run)
      const status = lookAt(found, await new Viewer(found).picture())
      if (flags.json === true) return report(flags, editableOf(found, status), '')
      for (const line of status.notes?.split('\n') ?? []) process.stdout.write(`${printable(line)}\n`)
    })

export const archiveCommand = (): Command =>
  editing('archive', 'Hide runs from lists without deleting them')
    .argument('<RUN...>', 'Runs to archive')
    .option('--undo', 'Show the runs again')
    .addHelpText('after', '\nExamples:\n  rankzero archive latest\n  rankzero archive latest --undo')
    .action((runs: string[], flags: Flags) =>
      edit(runs, flags, { archived: flags.undo !== true }, ({ archived }) =>
        archived ? 'is archived' : 'is not archived',
      ),
    )

export const rmCommand = (exit: Exit): Command =>
  command('rm')
    .description(
      'Permanently delete runs that are not live, with all files in their directories. Their artifact ' +
        'versions, their forks and their copies in trackers are kept.',
    )
    .argument('<RUN...>', 'Runs to delete; if one of them is refused, none is deleted')
    .option('-y, --yes', 'Do not ask for confirmation; required without a terminal')
    .option(
      '--json',
      'Print one JSON object per deleted run: run, dir, name, undelivered, linkTo, any foreignFiles',
    )
    .addHelpText('after', '\nExample:\n  rankzero rm latest')
    .action(async (runs: string[], flags: Flags) => {
      const [targets, remover] = [targetsOf(runs, flags), newRemover()]
      const removals = targets.map((found) => remover.check(found))
      if (flags.yes !== true && !(await confirm(removals))) {
        say('nothing was deleted')
        return exit(1)
      }
      for (const found of targets) {
        const removal = await remover.remove(found)
        if (removal.undelivered) say(`run ${removal.run} had undelivered data, which was discarded`)
        report(flags, removal, `deleted ${labelOf(removal)}`)
        if (removal.keepsAssets)
          say('its media and other assets stay on disk until: rankzero artifacts gc --strays')
      }
    })

function labelOf({ run, dir, name, linkTo, foreignFiles }: Removal): string {
  if (linkTo !== null) return `the link ${dir} (the run at ${linkTo} is kept)`
  const files = foreignFiles === undefined ? '' : `, with ${foreignFilesText(foreignFiles, size)}`
  return `run ${run}${name === '' ? '' : ` (${name})`}${files}`
}

async function confirm(removals: readonly Removal[]): Promise<boolean> {
  for (const one of removals) {
    const warning = `; it has undelivered data, which you can deliver first with: rankzero sync ${one.dir}`
    say(printable(`to delete: ${labelOf(one)}${one.undelivered ? warning : ''}`))
  }
  if (!process.stdin.isTTY) {
    const why = 'cannot ask for confirmation without a terminal, so nothing was deleted'
    throw new RankzeroError('USAGE', why, 'pass --yes')
  }
  process.stderr.write(`Permanently delete ${plural(removals.length, 'run')}? [y/N] `)
  const lines = createInterface({ input: process.stdin })
  const answer = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return answer.done !== true && /^y(es)?$/i.test(answer.value.trim())
}
