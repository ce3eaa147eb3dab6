/** The command that delivers what waits, as it is offered. Pure. */
import { RankzeroError } from '../../base/errors.ts'

/** Whether runs cannot be below `dir`, as nothing can be locked there; elsewhere they can. */
export const isLockless = (error: unknown, dir: string): boolean =>
  error instanceof RankzeroError && error.detail['errno'] === 'ENOLCK'
  && `${String(error.detail['path'])}/`.startsWith(`${dir}/`)

/** `run` null: its name is not known. */
export function syncCall(run: string | null, dir: string, lockless = false): string {
  return lockless ? `rankzero sync ${run === null ? '' : `${run} `}--from ${dir} --dir OTHER_DIRECTORY`
    : `rankzero sync ${run ?? '--all'} --dir ${dir}`
}
