/** Validates `forkFrom` and `forkStep`, and finds the parent run. The aggregator copies its history. */
import { isAbsolute } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import { parseState, stateTextOf } from '../../record/run-state.ts'
import { ask } from './attach.ts'
import type { InitOptions } from '../types.ts'

interface Fork {
  forkFrom: string
  forkStep: number
  /** Also in `forkFrom`, until the parent is found. */
  forkState?: string
}

/** From the options, or else from the variables. @throws RankzeroError USAGE. */
export function forkRequest(options: InitOptions, env: NodeJS.ProcessEnv): Fork | null {
  const digits = env.RANKZERO_FORK_STEP || undefined
  const fromEnv = {
    forkFrom: env.RANKZERO_FORK_FROM || undefined,
    forkStep: /^\d+$/.test(digits ?? '') ? Number(digits) : digits,
  }
  const isLaunched = Boolean(env.RANKZERO_RUN || env.RANKZERO_MEETING) && fromEnv.forkFrom !== undefined
  const useEnv = isLaunched || (options.forkFrom ?? options.forkStep) === undefined
  const { forkFrom, forkStep } = useEnv ? fromEnv : options
  if (forkFrom === undefined && forkStep === undefined) return null
  const text = stateTextOf(forkFrom)
  const state = forkStep === undefined ? parseState(text) : null
  if (state !== null) return { forkFrom: String(text), forkStep: state.step ?? 0, forkState: String(text) }
  const isStep = typeof forkStep === 'number' && Number.isSafeInteger(forkStep) && forkStep >= 0
  if (typeof forkFrom === 'string' && forkFrom !== '' && isStep) return { forkFrom, forkStep }
  const [from, step] = useEnv ? ['RANKZERO_FORK_FROM', 'RANKZERO_FORK_STEP'] : ['forkFrom', 'forkStep']
  throw new RankzeroError(
    'USAGE',
    `init() got ${from} ${String(forkFrom).slice(0, 200)} and ${step} ${String(forkStep).slice(0, 200)}`,
    'Pass both: the ID, key or name of a run, and a non-negative integer step. Or pass only a state.',
  )
}

/**
 * The parent's directory. If this may be a resumed fork, whose parent can be gone, the error is returned
 * instead of thrown.
 */
export function findParent(
  fork: Fork | null,
  env: NodeJS.ProcessEnv,
  dir: string,
  mayResume: boolean,
): string | undefined | RankzeroError {
  if (fork === null) return undefined
  const isLaunched = Boolean(env.RANKZERO_RUN || env.RANKZERO_MEETING)
  // `rankzero run` has looked it up.
  if (isLaunched && fork.forkFrom === env.RANKZERO_FORK_FROM && isAbsolute(fork.forkFrom)) {
    return fork.forkFrom
  }
  try {
    return ask(env, ['fork-parent', `--dir=${dir}`, `--from=${fork.forkFrom}`]).dir
  } catch (error) {
    if (error instanceof RankzeroError && (mayResume || isLaunched)) return error
    throw error
  }
}
