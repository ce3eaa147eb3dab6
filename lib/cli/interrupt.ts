/** Says what Ctrl-C leaves behind in the commands that change many things in turn. */
import type { Command } from 'commander'
import { say } from '../base/terminal.ts'

const LEFT: Readonly<Record<string, string>> = {
  import: 'the runs that were listed are complete, and the others are not imported',
  sync: 'some data may still be pending',
  rm: 'some of the runs may not be deleted yet',
  gc: 'some versions and files may not be removed yet',
}

export function explainInterrupt(command: Command): void {
  const left = LEFT[command.name()]
  if (left === undefined) return
  process.once('SIGINT', () => {
    say(`interrupted: ${left}. Run the same command again to finish`)
    // A shell ends its loop only if the command died of the signal.
    process.kill(process.pid, 'SIGINT')
  })
}
