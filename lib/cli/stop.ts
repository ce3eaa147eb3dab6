import type { Command } from 'commander'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { askAggregator } from '../lock/requests.ts'
import { isCopy } from '../query/copy.ts'
import { findRun } from '../reader/find-run.ts'
import { lookAt } from '../reader/live-status.ts'
import { command, dirOf, type Shared } from './define.ts'

const HELP = `
The script must call should_stop(). This command returns once a rank has the request, and does not wait for
the job to exit. It needs write access to the run directory; for a run in a bucket, use it on the head node.

Example:
  rankzero stop llama`

export const stopCommand = (): Command =>
  command('stop')
    .description('Make should_stop() return true on all ranks, so that the script can save and exit.')
    .argument('<RUN>', 'Run ID, key, name, directory, or latest')
    .addHelpText('after', HELP)
    .action(async (run: string, flags: Shared) => {
      const found = findRun(dirOf(flags), run)
      const failure = (why: string, fix: string): RankzeroError =>
        new RankzeroError('USAGE', `cannot stop run ${found.run}: ${why}`, fix)
      const status = lookAt(found)
      if (['ended', 'interrupted'].includes(status.state))
        throw failure('it is no longer running', 'see how it ended with rankzero status')
      // The request is a file, which reaches the aggregator only in its own directory.
      if (status.bucket !== undefined || isCopy(found.dir, status))
        throw failure(
          `only a copy of it is here, and its head node is ${status.host}`,
          `run this command on ${status.host} with the job's own --dir, or signal the job`,
        )
      const answer = await askAggregator(found.dir, 'stop').catch((error: unknown) => {
        throw failure(messageOf(error), `run the command as a user who can write to ${found.dir}`)
      })
      // An aggregator may die between the delivery and its answer.
      if (answer?.isDelivered === true || lookAt(found).requestedStop !== undefined)
        return say(`run ${found.run} is stopping; in a shell script, later commands still run`)
      if (answer !== null)
        throw failure('no live rank has called should_stop()', 'try again once it trains, or signal the job')
      throw new RankzeroError(
        'TIMEOUT',
        `run ${found.run} has not confirmed the request, so it may or may not stop`,
        'check it with rankzero status, and try again on its head node',
      )
    })
