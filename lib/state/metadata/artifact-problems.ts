/**
 * Versions and aliases that a run has logged and the registry does not have. Pure.
 *
 * The messages are made here, once, for `audit`, for `rankzero run`, and for the agent, which passes them on
 * to trainers that exit without a supervisor.
 */
import { LATEST, whyNoAlias } from '../../artifact/core-names.ts'
import { ARTIFACTS_SHOWN_MAX } from '../../artifact/limits.ts'
import type { ArtifactProblem, ArtifactSaid, CommittedVersion, FailedCall } from '../../record/artifact.ts'
import { rankText } from './params.ts'

/** One rank's call whose files are in no version. */
export interface OpenCall {
  rank: number
  host: string
  said: ArtifactSaid
  /** Its files are in the store of its host. */
  isStored: boolean
  /** Why its files can never be stored. */
  error?: string
  /** Why the last attempt failed; another one can succeed. */
  fault?: string
}

const label = (name: string, step: number | null): string =>
  `artifact ${name}${step === null ? '' : ` (step ${step})`}`
const ranks = (all: readonly number[]): string => `rank${all.length === 1 ? '' : 's'} ${rankText(all)}`

/** The problem of a version that is not complete, or that has open calls. */
export function versionProblem(
  { name, step }: ArtifactSaid, open: readonly OpenCall[], committed: CommittedVersion | null,
): ArtifactProblem | null {
  const failed = open.filter(({ error }) => error !== undefined)
  const cause = failed.length > 0 ? `${ranks(failed.map(({ rank }) => rank))}: ${failed[0]!.error}`
    : open.length > 0 ? whyPending(open) : null
  const about = { name, step, failedRanks: failed.map(({ rank }) => rank) }
  if (committed !== null && committed.missing.length > 0) {
    const what = `${label(`${name}:${committed.version}`, step)} is incomplete, and "${LATEST}" skips it`
    const message =
      `${what}: it is missing the files of ${ranks(committed.missing)}${cause ? `; ${cause}` : ''}`
    return { ...about, message }
  }
  if (cause === null) return null
  const aliases = [...new Set(open.flatMap(({ said }) => said.aliases ?? []))]
  const lost = aliases.length === 0 ? '' : `, and did not get the alias ${aliases.join(', ')}`
  const state = failed.length > 0 ? 'was not stored' : 'is not stored yet'
  return { ...about, message: `${label(name, step)} ${state}${lost}: ${cause}` }
}

function whyPending(open: readonly OpenCall[]): string {
  const fault = open.find((one) => one.fault !== undefined)?.fault
  if (fault !== undefined) return `${fault}; fix that, then run rankzero sync`
  const unread = open.filter(({ isStored }) => !isStored)
  if (unread.length > 0) {
    const whose = ranks(unread.map(({ rank }) => rank))
    return `the files of ${whose} have not been read yet on ${unread[0]!.host}; run rankzero sync to `
      + 'complete the version'
  }
  return `the files of ${ranks(open.map(({ rank }) => rank))} are stored on ${open[0]!.host} but not `
    + 'committed to a version; run rankzero sync (copy .assets first if that node does not share it)'
}

/** Calls and aliases that were refused. Ranks and steps that repeat a refusal count once. */
export class Refusals {
  private readonly byMessage = new Map<string, ArtifactProblem>()

  get problems(): ArtifactProblem[] {
    return [...this.byMessage.values()]
  }

  call(rank: number, { name, step, error }: FailedCall): void {
    this.add(rank, name, step, `${label(name, step)} was not stored: ${error}`)
  }

  aliases(rank: number, { name, aliases }: ArtifactSaid): void {
    for (const alias of Array.isArray(aliases) ? aliases : []) {
      const why = typeof alias !== 'string' || alias === LATEST ? null : whyNoAlias(alias)
      if (why === null) continue
      this.add(rank, name, null, `artifact ${name} did not get the alias ${JSON.stringify(alias)}: ${why}; `
        + 'set another with rankzero artifacts alias')
    }
  }

  private add(rank: number, name: string, step: number | null, message: string): void {
    if (this.byMessage.has(message) || this.byMessage.size === ARTIFACTS_SHOWN_MAX) return
    this.byMessage.set(message, { name, step, failedRanks: [rank], message })
  }
}
