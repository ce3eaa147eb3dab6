/** Finds the run that a command changes, more strictly than the commands that only read. */
import { RankzeroError } from '../../base/errors.ts'
import { findRun, labelMeanings, listRuns, soleMeaning, type FoundRun } from '../../reader/find-run.ts'
import { mayWrite } from '../../reader/permissions.ts'

/** @throws RankzeroError as `findRun`; USAGE if `word` is empty, or could also mean another run. */
export function findTarget(parent: string, word: string): FoundRun {
  // An unset shell variable would otherwise match every run ID.
  if (word === '') throw new RankzeroError('USAGE', 'RUN is empty', 'specify a run ID, name or directory')
  const found = findRun(parent, word)
  if (word === found.run) return found
  // For readers, `latest` and a directory take precedence over keys and names.
  const own = { found, as: word === 'latest' ? 'newest' : 'directory' }
  soleMeaning(word, [...labelMeanings(word, listRuns(parent), parent), own], parent)
  return found
}

/** @throws RankzeroError OUTPUT. */
export function mustBeWritable({ run }: FoundRun, path: string): void {
  if (mayWrite(path)) return
  throw new RankzeroError(
    'OUTPUT',
    `cannot change run ${run}: ${path} is not writable`,
    "ask the run's owner to make the change",
  )
}
