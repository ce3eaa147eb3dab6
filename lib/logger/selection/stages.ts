/** Lets each stage of a resumed job continue its own run. cli/attach/stages.ts chooses that run. */
import { sha256 } from '../../rank/index.ts'
import type { Bodies } from '../../record/index.ts'
import { askForRun, toldBySupervisor, type Attached, type Request } from './attach.ts'
import { commandWords, isFirst } from './where.ts'

/** Enough to tell stages apart, and too short to confirm a guess of a secret in a config or command. */
const DIGEST_CHARS = 6

/** What this process has found as the first run, by job. */
const firstRuns = new Map<string, Attached>()

export interface Stage {
  /** For the `open` record. */
  fields: Pick<Bodies['open'], 'stage'>
  /** The run to use instead of `found`, if any. */
  find(say: (line: string) => void): Attached | null
}

/** @param found The run that this `init()` would get if the job had only one. */
export function stageOf(request: Request, named: string, found: Attached): Stage {
  const { env, where, identity } = request
  if (isFirst(where)) firstRuns.set(where.job, found)
  const { run, stagesSince: since } = firstRuns.get(where.job) ?? toldBySupervisor(request)
  const of = run ?? env.RANKZERO_RUN
  if (!of || where.isSide || where.parent || identity.pool || identity.role) {
    return { fields: {}, find: () => null }
  }
  const words = commandWords()
  const digests = [where.config, sha256(words.join('\0')), sha256(words[0] ?? '')]
  const label = [named, ...digests.map((digest) => digest.slice(0, DIGEST_CHARS))].join(':')
  return {
    fields: { stage: { of, label } },
    find(say) {
      if (since === undefined) return null
      const other = askForRun({ ...request, mode: undefined }, say, { stage: label, of, since })
      return other.meeting === where.meeting ? null : other
    },
  }
}
