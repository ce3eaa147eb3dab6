/** `--on-nan abort`: ends a launch whose probes report that a parameter has stayed NaN. Pure. */
import { NAN_ABORT } from '../../record/check-text.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { ranksText } from '../../record/rank-text.ts'
import { isInLoader, isInLongCall, stackSampleOf } from '../../record/stacks.ts'
import type { DetectorInput, FindingDraft, Launch, ObservedProcess, Verdict } from '../types.ts'
import { ABORT_DELAY_MS, STACKS_RETRY_MS, UNWATCHED_LOGGING_MS, UNWATCHED_MS } from './limits.ts'
import { ranksOf } from './peers.ts'

/** The checks of a probe without which it reads no parameter. */
const NEEDED_CHECKS: readonly unknown[] = ['torch', 'numerics', 'values', 'nonfinite']

/** What the NaN detector has found in one check. */
export interface NanEvidence {
  drafts: readonly FindingDraft[]
  /** Some process of the run has had a parameter watched. */
  wasWatched: boolean
  /** The origin of the NaN that a launch has not recovered from, once that is decided. */
  divergenceOf: (launch: Launch) => FindingDraft | null
}

/** A launch that has diverged, and is not aborted yet. */
interface Pending {
  since: number
  askedAt: number
  /** The ranks that prevented the abort after the last request for stacks. */
  busy: number[]
}

export class NanAbort {
  readonly #pending = new Map<string, Pending>()
  /** Why the probe of a process has stopped reading its parameter. */
  readonly #stopped = new WeakMap<ObservedProcess, string>()
  #startedAt: number | null = null
  #loggingSince: number | null = null

  check(input: DetectorInput, { drafts, wasWatched, divergenceOf }: NanEvidence): Verdict {
    const { launches, now, final } = input
    const findings = new Map(drafts.map((draft) => [draft.id, draft]))
    const stacks: string[] = []
    const abort: string[] = []
    let delay: string | null = null
    for (const launch of launches) {
      const living = launch.processes.filter(({ alive, pool }) => alive && pool !== true)
      const aborted = input.findings.find((one) => isAbortOf(launch, one))
      if (aborted !== undefined) {
        findings.delete(aborted.id)
        // One check after the finding, so that a rank without a supervisor can still print it. It is
        // repeated until it has worked, since a request is lost with its connection.
        abort.push(...living.map(({ id }) => id))
        continue
      }
      const draft = living.some(({ latest }) => latest.has('diverged')) ? divergenceOf(launch) : null
      if (draft === null) {
        // The script may have discarded the model. A later divergence needs new stacks.
        this.#pending.delete(launch.id)
        continue
      }
      const pending = this.#pending.get(launch.id) ?? { since: now, askedAt: -Infinity, busy: [] }
      this.#pending.set(launch.id, pending)
      if (!final && mayAbort(pending, living, now, stacks)) {
        const message = `${draft.message} The weights have stayed NaN. Aborting the job (${NAN_ABORT})`
        findings.set(draft.id, { ...draft, message, aborted: true, abortedAt: now })
        continue
      }
      findings.set(draft.id, draft)
      if (now - pending.since >= ABORT_DELAY_MS) {
        delay = `it waits for ${ranksText(pending.busy)}, which may be saving or loading a checkpoint`
      }
    }
    const reason = this.#whyUnwatched(input, wasWatched) ?? delay
    // A restarted aggregator that has heard of no probe cannot tell that the check runs after all.
    const off: Verdict['off'] = reason === null && launches.length === 0 ? {} : { [NAN_ABORT]: reason }
    return { findings: [...findings.values()], stacks, abort, off }
  }

  /** Null if parameters are watched, or if the job may still be starting. */
  #whyUnwatched(input: DetectorInput, wasWatched: boolean): string | null {
    const { launches, now, final, ending, hasMetrics } = input
    for (const { processes } of launches) {
      // One rank is enough: under FSDP, the others may have no part of the parameter.
      const [reason, ...others] = processes.map((process) => this.#whyNotRead(process))
      if (typeof reason === 'string' && !others.includes(null)) return reason
    }
    if (wasWatched) return null
    this.#startedAt ??= now
    if (hasMetrics?.() === true) this.#loggingSince ??= now
    const isLate =
      now - this.#startedAt >= UNWATCHED_MS || now - (this.#loggingSince ?? now) >= UNWATCHED_LOGGING_MS
    const hasEnded = final && ending?.().hasFailed !== true
    return isLate || hasEnded ? 'no step of a PyTorch optimizer has been seen' : null
  }

  #whyNotRead(process: ObservedProcess): string | null {
    for (const { type, check, reason } of process.records) {
      if (type === 'disabled' && NEEDED_CHECKS.includes(check)) this.#stopped.set(process, String(reason))
    }
    const { steps = 0, watched } = process.counters
    if (process.latest.has('freed')) return 'the script frees the watched parameter within optimizer.step()'
    const hasNone = steps > 0 && watched === 0
    return this.#stopped.get(process) ?? (hasNone ? 'the optimizer has no parameter that can be read' : null)
  }
}

const isAbortOf = (launch: Launch, { id, aborted }: Finding): boolean =>
  aborted === true && [`nonfinite:${launch.id}`, `nonfinite:${launch.id}:diverged`].includes(id)

/**
 * A kill could damage a checkpoint that is being written, which may be from before the NaN. So all ranks are
 * asked for their stacks, until one round shows none of them saving.
 *
 * @param requests Receives the IDs of the processes to ask.
 */
function mayAbort(pending: Pending, living: ObservedProcess[], now: number, requests: string[]): boolean {
  const unanswered = living.filter(({ latest }) => (latest.get('stack')?.at ?? -Infinity) <= pending.askedAt)
  if (unanswered.length > 0 && now - pending.askedAt < STACKS_RETRY_MS) return false
  const isFirst = pending.askedAt === -Infinity
  pending.busy = ranksOf(unanswered.length > 0 ? unanswered : living.filter(isSaving))
  if (!isFirst && pending.busy.length === 0) return true
  pending.askedAt = now
  requests.push(...living.map(({ id }) => id))
  return false
}

/** Also loading or compiling. A DataLoader that reads its samples with `torch.load` does not count. */
function isSaving({ latest }: ObservedProcess): boolean {
  const record = latest.get('stack')?.record
  if (record === undefined) return false
  const { frames, longCall = [], isInLongCall: isSyncing } = stackSampleOf(record)
  return isSyncing === true || [frames, longCall].some((stack) => isInLongCall(stack) && !isInLoader(stack))
}
