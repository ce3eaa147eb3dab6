/** Describes in one line how a rank failed, or who stopped a job. */
import { blameOf } from './blame.ts'
import { shortenAtWord } from './finding-text.ts'
import { rolePrefix } from './role-names.ts'
import type { Failure, StopStatus } from './run-status.ts'

export type Failed = Pick<
  Failure,
  'rank' | 'host' | 'pid' | 'exit' | 'signal' | 'lastStep' | 'error' | 'log'
> & { cause?: string; role?: string; isOriginUnknown?: boolean }

/** One line: who, where, how, how far it had come, and where its output is. */
export const howItFailed = (failed: Failed): string =>
  `${whoFailed(failed)}${failed.rank < 0 || failed.log === undefined ? '' : `; its output: ${failed.log}`}`

/** The same for who has the output at hand. */
export function whoFailed(failed: Failed): string {
  const who = failed.rank < 0 ? 'COMMAND' : `${rolePrefix(failed.role)}rank ${failed.rank}`
  const step = failed.lastStep === null ? 'no metrics logged' : `last step ${failed.lastStep}`
  const how = `${who} on ${failed.host} (pid ${failed.pid}) ${howItLeft(failed)}`
  const origin =
    blameOf(failed) === 'peer'
      ? '; the origin is probably another rank'
      : failed.isOriginUnknown === true
        ? '; the origin may be another rank'
        : ''
  return failed.rank < 0 ? how : `${how}, ${step}${origin}`
}

/** Of a run that was ended from outside, or went on to its end all the same. */
export const whoStopped = ({ signal, host, by }: StopStatus): string =>
  `${by === undefined ? '' : `${by}: `}${signal} received on ${host}`

function howItLeft({ exit, signal, error, cause }: Failed): string {
  if (cause === 'node-lost') return 'was lost with its node'
  const thrown = error === undefined ? '' : ` (${error.type}: ${firstLine(error.message)})`
  if (signal !== null && thrown !== '') return `failed${thrown}, then was killed by ${signal}`
  if (signal !== null) return `was killed by ${signal}`
  if (cause === 'probe' && exit === null && thrown !== '') return `failed${thrown}`
  return exit === null ? `exited with an unknown status${thrown}` : `exited with status ${exit}${thrown}`
}

const firstLine = (text: string): string => shortenAtWord(text.split('\n', 1)[0]!, 200)
