/** A hidden command that the clients call after they have loaded a state whose step only the ledger knows. */
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { present } from '../base/assert.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { openToRead } from '../query/index.ts'
import { nextStepAt, type NextStep } from '../query/next-step.ts'
import { restoreReadState } from '../query/restore.ts'
import { parseState, type RunState } from '../record/run-state.ts'
import { command } from './define.ts'
import { ATTACH_POLL_MS, STATE_STEP_MS } from './limits.ts'

interface Flags {
  runDir: string
  state: string
  rank: string
}

export const stateStepCommand = (): Command =>
  command('state-step')
    .description('Print the step that follows a state, and a warning if it is uncertain, as JSON.')
    .requiredOption('--run-dir <DIR>', 'Directory of the run that has the state')
    .requiredOption('--state <STATE>', 'The string of the state')
    .requiredOption('--rank <RANK>', 'The rank that has loaded it')
    .action(async (flags: Flags) => {
      process.stdout.write(`${JSON.stringify(await answerFor(flags))}\n`)
    })

async function answerFor({ runDir, state, rank }: Flags): Promise<{ step?: number; why?: string }> {
  const saved = present(parseState(state), 'a client passes a state that it has parsed')
  if (saved.step !== null && !existsSync(runDir)) return { why: `${runDir} does not exist` }
  // The record of a state of the same job may still be on its way.
  for (const until = monotonicMs() + STATE_STEP_MS; ; await sleep(ATTACH_POLL_MS)) {
    let why = 'the ledger does not have that state'
    try {
      const found = read(runDir, saved, Number(rank))
      if (found?.isDoubtful === false) return { step: found.step }
      if (found !== null)
        return { step: found.step, why: 'a call of another rank may be of a later checkpoint' }
    } catch (error) {
      why = messageOf(error)
    }
    if (monotonicMs() > until || readStatus(runDir)?.state === 'ended') return { why }
  }
}

function read(dir: string, saved: RunState, rank: number): NextStep | null {
  const ledger = openToRead(dir)
  try {
    const state = restoreReadState(ledger)
    for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
    const reading = nextStepAt(ledger, state, saved, rank)
    for (let next = reading.next(); ; next = reading.next()) if (next.done === true) return next.value
  } finally {
    ledger.close()
  }
}
