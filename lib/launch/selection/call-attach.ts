/** Runs `rankzero attach`, which uses the disk and the network for a supervisor. */
import { spawn } from 'node:child_process'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { parseJson } from '../../base/subprocess.ts'
import type { DaemonPlace } from '../daemons.ts'

type Answer<Result> = Result | { error: Pick<RankzeroError, 'code' | 'message' | 'remedy' | 'detail'> }

export function callAttach<Result>(
  { cli, env }: DaemonPlace,
  args: readonly string[],
  signal: AbortSignal,
): Promise<Answer<Result>> {
  const [program = '', ...rest] = [...cli, 'attach', ...args]
  const failed = (message: string): Answer<Result> => ({ error: new RankzeroError('INTERNAL', message, '') })
  return new Promise((resolve) => {
    const child = spawn(program, rest, {
      env: { ...env, NODE_OPTIONS: undefined },
      signal,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    let output = ''
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk
    })
    child.on('error', (error) => resolve(failed(messageOf(error))))
    child.on('close', (status, killer) =>
      resolve(parseJson<Answer<Result>>(output) ?? failed(`rankzero attach ended with ${killer ?? status}`)),
    )
  })
}
