/** The hidden command `rankzero columns`. Python starts it for every read, so it has a bundle of its own. */
import { columnsCommand } from '../export/columns.ts'
import { runProgram } from '../program.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(() => runProgram(process.argv.slice(2), [columnsCommand]))
