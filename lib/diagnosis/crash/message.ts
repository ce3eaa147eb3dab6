/** The message of a crash finding. Pure. */
import { shortenAtWord, type FindingStep } from '../../record/finding-text.ts'
import { uncoloured } from '../../record/lines.ts'
import { ranksText } from '../../record/rank-text.ts'
import { rolePrefix } from '../../record/role-names.ts'
import { atStep } from '../steps.ts'
import { ERROR_CHARS_MAX } from './limits.ts'
import type { Origin } from './origin.ts'
import type { Suspect } from './suspects.ts'

/** @param ranks The culprits in ascending order. */
export function crashMessage({ first }: Origin, ranks: readonly number[], at: FindingStep): string {
  const { failure, frame } = first
  const when = atStep(at)
  if (ranks.length === 0) return `The job failed${when}, origin unknown: ${symptom(first)}`
  const who = `${rolePrefix(failure.role)}${ranksText(ranks)}`
  const subject = failure.role === undefined ? `R${who.slice(1)}` : who
  const where =
    frame === undefined ? '' : ` in ${frame.function} (${frame.file.split('/').at(-1)}:${frame.line})`
  const { error, signal, exit, cause } = failure
  if (signal !== null && first.traceback === undefined) {
    return `${subject} was killed by ${signal}${when}${hintOf(first)}.`
  }
  if (error !== undefined) return `${subject} failed${where}${when}: ${errorText(error)}`
  if (exit !== null) return `${subject} exited with status ${exit}${where}${when}.`
  if (first.traceback !== undefined) return `${subject} exited${where}${when}.`
  if (cause === 'node-lost') return `${subject} stopped responding${when}: node ${failure.host} was lost.`
  return `${subject} ended${when} without an exception or an exit status, as after SIGKILL or a segfault.`
}

function hintOf({ failure: { signal, host }, blame }: Suspect): string {
  if (signal === 'SIGKILL') return `; check the kernel log of ${host} for an out-of-memory kill`
  const isWatchdog = signal === 'SIGABRT' && blame === 'unclear'
  return isWatchdog ? ', before any timeout; check its stderr for a CUDA or NCCL error' : ''
}

function symptom({ failure: { error, signal, exit }, blame }: Suspect): string {
  if (error !== undefined) return `a rank reported ${errorText(error)}`
  if (signal === 'SIGKILL') return 'ranks were killed by SIGKILL, and their order is unknown.'
  if (blame === 'peer') return `a rank was ended by ${signal}, which also follows a timeout in a collective.`
  if (signal !== null) return `a rank was killed by ${signal}.`
  return exit === null ? 'ranks ended without an exit status.' : `a rank exited with status ${exit}.`
}

function errorText({ type, message }: { type: string; message: string }): string {
  const line = uncoloured(message).trim().split('\n', 1)[0]!
  const text = shortenAtWord(line, ERROR_CHARS_MAX)
  return text === '' ? type : `${type}: ${text}`
}
