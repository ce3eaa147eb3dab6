/** The supervisor: `rankzero run`, a session of `rankzero/launch`, or the reader that outlives them. */
import { keepConsole } from '../../launch/console/keep-console.ts'
import { runProgram } from '../program.ts'
import { runSubcommand } from '../run.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(async () => {
  if (process.argv[2] === 'session') return (await import('../session.ts')).runSession()
  if (process.argv[2] === 'keep-console') return keepConsole(process.argv.slice(3))
  return runProgram(process.argv.slice(2), [runSubcommand])
})
