import { notWritten, tell } from './io/output.ts'

/** What Node itself ends with when a program waits for something that can never come. */
const UNSETTLED = 13

/** Runs a command, tells what it throws, and ends the process with its status. */
export async function runToExit(command: () => Promise<number>): Promise<void> {
  process.exitCode = UNSETTLED
  process.stdout.on('error', (error) => process.exit(tell(notWritten(null, error))))
  // Who cannot hear what is wrong is no reason to stop.
  process.stderr.on('error', () => {})
  leave(await command().catch(tell))
}

/** When all is written; a pipe to a daemon that nobody waits for any more must not keep us. */
function leave(status: number): void {
  const { stdout } = process
  const exit = (): never => process.exit(stdout.errored ? tell(notWritten(null, stdout.errored)) : status)
  // COMMAND may have filled what we have written nothing to.
  if (stdout.errored || stdout.writableLength === 0) exit()
  stdout.write('', exit)
}
