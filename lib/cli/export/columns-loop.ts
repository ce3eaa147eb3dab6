/** `rankzero columns --stay`: one process answers many reads. A request is a JSON line of arguments. */
import { createInterface } from 'node:readline'
import { hasSaid } from '../../base/terminal.ts'
import { forgetRefreshes } from '../../ledger/source.ts'
import { runProgram, type Subcommand } from '../program.ts'

/** Longer than REUSE_S in _reader/process.py. */
const IDLE_MS = 12_000
const PARENT_POLL_MS = 250

/**
 * Call it after the first answer. Returns the exit status. An error or a warning ends the process, so that
 * stderr belongs to the last request, and a warning that is given once per process is given for each read.
 *
 * @param endAnswer Writes the last frame.
 */
export async function answerMore(
  read: Subcommand,
  endAnswer: (stays: boolean) => Promise<void>,
): Promise<number> {
  const input = createInterface({ input: process.stdin })
  const requests = input[Symbol.asyncIterator]()
  const parent = process.ppid
  // A fork of the client keeps stdin open after the client is killed.
  setInterval(() => process.ppid === parent || input.close(), PARENT_POLL_MS).unref()
  while (!hasSaid()) {
    await endAnswer(true)
    const idle = setTimeout(() => input.close(), IDLE_MS)
    const request = await requests.next()
    clearTimeout(idle)
    if (request.done) return 0
    forgetRefreshes()
    const status = await runProgram(['columns', ...(JSON.parse(request.value) as string[])], [read])
    if (status !== 0) return status
  }
  await endAnswer(false)
  return 0
}
