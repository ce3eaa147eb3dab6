/** Validates `resume`. */
import { RankzeroError } from '../../base/errors.ts'
import type { Bodies } from '../../record/index.ts'
import type { NamedSettings } from '../settings.ts'
import type { InitOptions } from '../types.ts'

export type ResumeRequest = Pick<
  Bodies['open'],
  'resume' | 'forkFrom' | 'forkStep' | 'forkState' | 'stage' | 'restarted'
>

const isMode = (value: unknown): value is ResumeRequest['resume'] =>
  value === 'allow' || value === 'must' || value === 'never'

/**
 * The fields of the `open` record that say which run to continue.
 * @throws RankzeroError USAGE for an invalid value or combination.
 */
export function resumeRequest(
  options: InitOptions,
  env: NodeJS.ProcessEnv,
  settings: NamedSettings,
  pool: boolean,
): ResumeRequest {
  let mode = options.resume
  if (mode !== undefined && !isMode(mode)) {
    throw new RankzeroError(
      'USAGE',
      `init({ resume }) is '${String(mode).slice(0, 200)}': not a resume mode`,
      "Pass 'allow', 'must' or 'never'.",
    )
  }
  const launched = Boolean(env.RANKZERO_RUN || env.RANKZERO_MEETING)
  const hasKey = settings.key.value !== null
  // Any other value of the variable names a run, for `rankzero run`.
  if (isMode(env.RANKZERO_RESUME) && (mode === undefined || launched)) mode = env.RANKZERO_RESUME
  if (mode !== undefined && !hasKey && !launched) {
    throw new RankzeroError(
      'USAGE',
      `resume is '${mode}', but there is no run key to find the run by`,
      'Pass a key to init(), or set RANKZERO_KEY.',
    )
  }
  if (pool && hasKey && !launched) mode ??= 'allow'
  return { ...(mode && { resume: mode }) }
}
