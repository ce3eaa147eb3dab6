/** The lines on stderr at exit about versions and aliases that were not stored. Pure. */
import { ARTIFACT_PROBLEMS_TOLD_MAX } from './limits.ts'
import type { ArtifactProblem } from './artifact.ts'
import { printable } from '../base/printable.ts'

/** The newest come last, and are never left out: the final model is among them. */
export function artifactReport(run: string, problems: readonly ArtifactProblem[] = []): string[] {
  const more = problems.length - ARTIFACT_PROBLEMS_TOLD_MAX
  return [
    ...more > 0 ? [`${problems.length} artifacts have problems; to list all: rankzero audit ${run}`] : [],
    ...problems.slice(-ARTIFACT_PROBLEMS_TOLD_MAX).map(({ message }) => printable(message)),
  ]
}
