/** Finds the run that a command changes, more strictly than the commands that only read. */
import { RankzeroError } from '../../base/errors.ts'
import { Catalog } from '../../reader/catalog.ts'
import { findRun, listRuns, type FoundRun } from '../../reader/find-run.ts'
import { mayWrite } from '../../reader/permissions.ts'

/** @throws RankzeroError as `findRun`; USAGE if `word` is empty, or could also mean another run. */
export function findTarget(parent: string, word: string): FoundRun {
  // An unset shell variable would otherwise match every run ID.
  if (word === '') throw new RankzeroError('USAGE', 'RUN is empty', 'specify a run ID, name or directory')
  const found = findRun(parent, word)
  const isPartOfId = found.run !== word && (found.run.startsWith(word) || found.run.endsWith(word))
  if (!isPartOfId) return found
  const catalog = new Catalog(parent)
  const other = listRuns(parent).find(({ run, dir }) => {
    const labels = run === found.run ? null : catalog.labelsOf(dir)
    return labels?.name === word || labels?.key === word
  })
  if (other === undefined) return found
  throw new RankzeroError(
    'USAGE',
    `${JSON.stringify(word)} matches the ID of run ${found.run} and the name or key of run ${other.run}`,
    'specify the full run ID',
  )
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
