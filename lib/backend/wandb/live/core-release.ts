/** What a frontier record of the run file tells the history. Pure. */
import type { RunStatus } from '../../../record/run-status.ts'
import type { Frontier } from '../../port.ts'

export interface Rewind {
  /** The last step that stays. */
  step: number
  /** When the script asked for it, in ms since the epoch. */
  time: number
}

export interface Release extends Frontier {
  isWandbScript?: boolean
  /** Of the script's `resume_from`. */
  rewind?: Rewind | undefined
  /** Absent in the files of positions of format 1. */
  written?: number
}

function rewindOf({ dropIn, rewinds = [], roles = [] }: RunStatus): Rewind | undefined {
  // The server would also delete the values of the other roles.
  if (roles.length > 1) return undefined
  const found = rewinds.findLast(
    ({ step, metrics, inferred }) => step === dropIn?.resumeFrom && metrics === undefined && !inferred,
  )
  return found && { step: found.step, time: found.time }
}

/**
 * A record is written whenever this text changes.
 * @param written Grows with the file's history, so that late values are sent while the frontier stands still.
 */
export function releaseText(frontier: Frontier, status: RunStatus, written: number): string {
  const isWandbScript = status.dropIn?.name === 'wandb'
  return JSON.stringify({ ...frontier, isWandbScript, rewind: rewindOf(status), written } satisfies Release)
}
