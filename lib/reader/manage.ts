/** Changes or deletes a run through the `rankzero` command, so that programs get its checks and its locks. */
import { spawnSync } from 'node:child_process'
import { errnoOf, ERRORS, RankzeroError, type ErrorCode } from '../base/errors.ts'
import { ownCli } from '../daemon/spawn.ts'

/** As `tell` in cli/io/output.ts prints it. */
const FAILURE = /^rankzero: (.*) \[([A-Z_]+)\]$(?:\nrankzero: to do: (.*))?/m

const isCode = (code: string): code is ErrorCode => Object.hasOwn(ERRORS, code)

/** @throws RankzeroError if the command refuses the change or cannot be started. */
export function changeRun(command: readonly string[], dir: string, values: readonly unknown[] = []): void {
  const texts = values.filter((value): value is string => typeof value === 'string' && !value.includes('\0'))
  if (texts.length < values.length) {
    const why = `cannot ${command[0]} the run: a value is not text, so nothing was changed`
    throw new RankzeroError('USAGE', why, 'Pass a string without NUL.')
  }
  const [program = '', ...args] = ownCli(process.env)
  const { status, stderr, error } = spawnSync(program, [...args, ...command, '--json', '--', dir, ...texts], {
    // The script's own loaders and debugger flags are not meant for the command.
    env: { ...process.env, NODE_OPTIONS: undefined },
    stdio: ['ignore', 'ignore', 'pipe'],
    encoding: 'utf8',
  })
  if (errnoOf(error) === 'E2BIG') {
    throw new RankzeroError('USAGE', 'the text is too long, so nothing was changed', 'Shorten it.')
  }
  if (error !== undefined) {
    const fix = 'Set RANKZERO_CLI to the path of the rankzero command.'
    throw new RankzeroError('NOT_EXECUTABLE', `${program} cannot be started: ${error.message}`, fix)
  }
  if (status === 0) {
    for (const notice of stderr.match(/^rankzero: .*$/gm) ?? []) process.emitWarning(notice)
    return
  }
  const [, message = '', code = '', remedy = ''] = FAILURE.exec(stderr) ?? []
  if (isCode(code)) throw new RankzeroError(code, message, remedy)
  const why = `rankzero ${command[0]} failed with status ${status}: ${stderr.trim()}`
  throw new RankzeroError('INTERNAL', why, 'Run rankzero doctor to check the installation.')
}
