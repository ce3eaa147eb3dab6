/**
 * Room cli: the command `rankzero`, one file per subcommand.
 *
 * In: argv. Out: data on stdout, our own voice on stderr, an exit status from one table
 * (docs/reference/errors.md).
 * Invariants: what can be checked before anything starts is checked before; a command imports its rooms when
 * it runs, so that --help stays fast. The three processes of a run have entries of their own, in processes/.
 * It holds no logic of other rooms: it reads arguments, calls one function and shows what came back.
 */
import { refuseWindows, requireNode } from '../base/platform.ts'
import type { NodeUploads } from '../bucket/node-uploads.ts'
import { runToExit } from './to-exit.ts'

await runToExit(async () => {
  refuseWindows()
  requireNode('the rankzero command')
  const argv = process.argv.slice(2)
  // Hidden: it reads files for an agent, which tells it which.
  if (argv[0] === 'storer') {
    const { finished } = await import('node:stream')
    let uploads: NodeUploads | undefined
    return (await import('../artifact/storer.ts')).serveStorer(async (order, onAdvance) => {
      // The agent closes the pipe to interrupt an upload.
      if (uploads === undefined) finished(process.stdin, { writable: false }, () => process.exit(0))
      uploads ??= new (await import('../bucket/node-uploads.ts')).NodeUploads(order.parent, onAdvance)
      await uploads.send(order)
    })
  }
  if (process.env['OMPI_COMM_WORLD_RANK'] !== undefined) {
    (await import('../logger/selection/open-mpi.ts')).restoreOpenMpiCopies(process.env)
  }
  return (await import('./commands.ts')).runCommand(argv)
})
