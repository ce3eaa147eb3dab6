/** The environment of a tracker's own client. Pure. */

export type Env = Record<string, string | undefined>

/** rankzero's sitecustomize.py, which would treat the subprocess as a rank. */
const TAKER = /\/lib\/python\/take\/?$/

export const without = (env: Env, names: RegExp): Env =>
  Object.fromEntries(Object.entries(env).filter(([name]) => !names.test(name)))

/** A copy in which Python imports the real client, and joins no run. */
export function outsideJob(inherited: Env): Env {
  const env = without(inherited, /^RANKZERO_/)
  env['PYTHONPATH'] &&= env['PYTHONPATH']
    .split(':')
    .filter((folder) => !TAKER.test(folder))
    .join(':')
  return env
}
