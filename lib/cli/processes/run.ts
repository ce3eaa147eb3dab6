/** The supervisor: `rankzero run`, or a session of `rankzero/launch`. */
import { runProgram } from '../program.ts'
import { runSubcommand } from '../run.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(async () => process.argv[2] === 'session'
  ? (await import('../session.ts')).runSession() : runProgram(process.argv.slice(2), [runSubcommand]))
