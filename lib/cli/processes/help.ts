/** `rankzero --help`, which needs none of the commands. */
import { PLACEHOLDERS } from '../listing.ts'
import { runProgram } from '../program.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(() => runProgram(['--help'], PLACEHOLDERS))
