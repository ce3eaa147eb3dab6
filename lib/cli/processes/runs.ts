/** `rankzero runs` and `rankzero status`, which people and scripts call most often. */
import { refuseWindows } from '../../base/platform.ts'
import { restoreOpenMpiCopies } from '../../logger/selection/open-mpi.ts'
import { runProgram } from '../program.ts'
import { runsCommand } from '../runs-command.ts'
import { statusCommand } from '../status/index.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(async () => {
  refuseWindows()
  restoreOpenMpiCopies(process.env)
  return runProgram(process.argv.slice(2), [runsCommand, statusCommand])
})
