/** `rankzero runs` and `rankzero status`, which people and scripts call most often. */
import { refuseWindows } from '../../base/platform.ts'
import { runProgram } from '../program.ts'
import { runsCommand } from '../runs-command.ts'
import { statusCommand } from '../status/index.ts'
import { runToExit } from '../to-exit.ts'

void runToExit(async () => {
  refuseWindows()
  if (process.env['OMPI_COMM_WORLD_RANK'] !== undefined) {
    const { restoreOpenMpiCopies } = await import('../../logger/open-mpi.ts')
    restoreOpenMpiCopies(process.env)
  }
  return runProgram(process.argv.slice(2), [runsCommand, statusCommand])
})
