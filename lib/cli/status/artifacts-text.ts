/** What `rankzero status` and `sync` say of versions, and of what is still to come. */
import { printable } from '../../base/printable.ts'
import { count, plural } from '../../base/terminal.ts'
import type { ArtifactProblem } from '../../record/artifact.ts'
import type { ArtifactsStatus, PendingPart } from '../../record/run-status.ts'
import { size } from '../artifacts/text.ts'
import { style } from '../io/output.ts'

const LISTED_MAX = 3

/** Nothing where no artifact was logged. */
export function artifactFields(
  artifacts: ArtifactsStatus = { count: 0, newest: [] }, problems: readonly ArtifactProblem[] = [],
): [string, string][] {
  const { count: all, newest, pending = [], used = [], references = [], lost = [] } = artifacts
  const last = newest.at(-1)
  const incomplete = newest.filter(({ missing }) => missing !== undefined)
  const read = used.length > LISTED_MAX ? [...used.slice(0, LISTED_MAX), '…'] : used
  const refused = problems.filter(({ name, step }) =>
    ![...pending, ...incomplete].some((shown) => shown.name === name && shown.step === step))
  const lines = [
    ...used.length === 0 ? [] : [`uses ${read.join(', ')}`],
    ...references.slice(0, LISTED_MAX).map(({ uri, list, files = 0, bytes = 0, error }) => list === undefined
      ? `${uri} has no file listing${error === undefined ? '' : `: ${error}`}`
      : `${uri} had ${plural(files, 'file')}, ${size(bytes)}, digest ${list.sha256.slice(0, 12)}`),
    ...last === undefined ? [] : [`${plural(all, 'version')}, latest ${last.name}:${last.version}`
      + `${atStep(last.step)}, ${plural(last.files, 'file')}, ${size(last.bytes)}`],
    ...incomplete.slice(-LISTED_MAX).map(({ name, version, step, missing }) =>
      style('red', `${name}:${version}${atStep(step)} is incomplete: no files from ranks ${missing}`)),
    ...lost.slice(-LISTED_MAX).map((id) =>
      style('red', `${id} is lost: to finish its upload, run rankzero sync on the machines that logged it`)),
    ...pending.slice(0, LISTED_MAX).map((part) => part.error === undefined ? partText(part)
      : style('red', partText(part))),
    ...pending.length > LISTED_MAX ? [`… ${pending.length - LISTED_MAX} more (see --json)`] : [],
    ...refused.slice(-LISTED_MAX).map(({ message }) => style('red', printable(message))),
    ...refused.length > LISTED_MAX ? [`… ${refused.length - LISTED_MAX} more (see rankzero audit)`] : [],
  ]
  return lines.map((line, i) => [i === 0 ? 'artifacts' : '', line])
}

const atStep = (step: number | null): string => step === null ? '' : ` at step ${count(step)}`

export const partText = ({ name, step, rank, host, error }: PendingPart): string =>
  `${name}${atStep(step)}: ${error === undefined ? `the files of rank ${rank} are still only on ${host}`
    : `rank ${rank} on ${host}: ${error}`}`

/** What may still come: a file that changed or is gone does not. */
export const partsToCome = (artifacts: ArtifactsStatus | undefined): PendingPart[] =>
  (artifacts?.pending ?? []).filter(({ error }) => error === undefined)
