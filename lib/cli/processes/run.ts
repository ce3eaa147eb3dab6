/** The supervisor: `rankzero run`. */
import { runProgram } from '../program.ts'
import { runSubcommand } from '../run.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(() => runProgram(process.argv.slice(2), [runSubcommand]))
