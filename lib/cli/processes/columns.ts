/** The hidden command `rankzero columns`. Python waits for its start, so it has a bundle of its own. */
import { columnsCommand } from '../export/columns.ts'
import { runProgram } from '../program.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(() => runProgram(process.argv.slice(2), [columnsCommand]))
