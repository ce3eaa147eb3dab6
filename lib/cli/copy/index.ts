/** `rankzero copy`: copies a run between a directory and a bucket. */
import { basename, dirname, join } from 'node:path'
import type { Command } from 'commander'
import { isBucketDir, isBucketRun, withBucketUrls } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { say } from '../../base/terminal.ts'
import { findSetting } from '../../config/find.ts'
import { lockDirsOf } from '../../lock/meeting.ts'
import { mustBeComplete } from '../../query/copy.ts'
import { findRun, type FoundRun } from '../../reader/find-run.ts'
import { lookAt } from '../../reader/live-status.ts'
import { isRunId } from '../../record/run-id.ts'
import { command, dirOf, type Shared } from '../define.ts'
import { commandSources } from '../options/sources.ts'
import { ProgressBar, reindex } from '../sync/reindex.ts'

export const copyCommand = (): Command =>
  command('copy')
    .description(
      'Copy a run that is not live, with its media and artifacts, to a directory or a bucket. Running it ' +
        'again finishes an interrupted copy, or adds what the run has logged since.',
    )
    .argument('<RUN>', 'Run ID, key, name, directory, s3://BUCKET/PREFIX/RUN, or latest')
    .argument('<DIR>', 'Directory or s3://BUCKET/PREFIX that will contain the run')
    .option('--json', 'Print one JSON object: run, from, to')
    .addHelpText(
      'after',
      `
Examples:
  rankzero copy latest s3://bucket/runs
  rankzero copy llama ./rankzero --dir s3://bucket/runs`,
    )
    .action(async (word: string, destination: string, flags: Shared & { json?: true }) => {
      const [found, parent] = [findRun(dirOf(flags), word), destinationOf(destination)]
      mustBeCopyable(found, parent)
      const [lockDir = ''] = lockDirsOf(findSetting('lockDir', commandSources()))
      const target = { run: found.run, dir: join(parent, found.run) }
      const bar = new ProgressBar(found.run, process.stderr, undefined, 'copying')
      try {
        if (isBucketDir(parent)) {
          await reindex(found, lockDir)
          await (await import('./upload.ts')).upload(found, parent, bar)
        } else {
          await (await import('./download.ts')).download(found, target.dir, bar)
          await reindex(target, lockDir)
        }
      } finally {
        bar.clear()
      }
      const [from, to] = [found.dir, target.dir].map((dir) => withBucketUrls(dir))
      if (flags.json === true) process.stdout.write(`${JSON.stringify({ run: found.run, from, to })}\n`)
      else say(printable(`copied run ${found.run} to ${to}`))
    })

function destinationOf(text: string): string {
  try {
    return dirOf({ dir: text })
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    throw new RankzeroError(
      'USAGE',
      error.message.replace('--dir', 'DIR'),
      'specify a path or s3://BUCKET/PREFIX',
    )
  }
}

function mustBeCopyable(found: FoundRun, parent: string): void {
  const { run, dir } = found
  if (!isRunId(run)) throw new RankzeroError('USAGE', `${dir} is not a run directory`, 'specify a run ID')
  if (dirname(dir) === parent && basename(dir) === run) {
    throw new RankzeroError('USAGE', `run ${run} is already in ${parent}`, 'specify another DIR')
  }
  if (isBucketRun(dir) && isBucketDir(parent)) {
    const remedy = 'copy it to a directory first, and from there to the other bucket'
    throw new RankzeroError('USAGE', 'a run cannot be copied directly between two buckets', remedy)
  }
  mustBeComplete(dir)
  if (['ended', 'interrupted', 'silent'].includes(lookAt(found).state)) return
  throw new RankzeroError('LOCK_HELD', `run ${run} is live, and was not copied`, 'wait for its job to end')
}
