/** The run that `--resume RUN` or `init(resume=RUN)` names. */
import { RankzeroError } from '../base/errors.ts'
import { RESUME_MODES } from '../launch/selection/attach.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { nearest } from '../record/nearest.ts'
import { findRun, parentOf, type FoundRun } from './find-run.ts'

/** A run that has only the failure of a job stands for the one that the job was to resume. */
export function runToResume(dir: string, word: string): FoundRun {
  const found = named(dir, word)
  const resumed = readStatus(found.dir)?.inPlaceOf
  return resumed === undefined ? found : findRun(parentOf(found), resumed)
}

/** A mistyped mode looks like the name of a run. */
function named(dir: string, word: string): FoundRun {
  try {
    return findRun(dir, word)
  } catch (error) {
    const mode = nearest(word, RESUME_MODES)
    if (mode === null || !(error instanceof RankzeroError) || error.code !== 'NO_SUCH_RUN') throw error
    const message = `resume is '${word}', which is neither a mode nor a run`
    throw new RankzeroError('NO_SUCH_RUN', message, `did you mean '${mode}'?`)
  }
}
