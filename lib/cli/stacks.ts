import type { Command } from 'commander'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { printableAll } from '../base/printable.ts'
import { askAggregator } from '../lock/requests.ts'
import type { FoundRun } from '../reader/find-run.ts'
import { lookAt } from '../reader/live-status.ts'
import type { Stack, StacksAnswer } from '../record/diagnosis.ts'
import { ranksText } from '../record/rank-text.ts'
import { rolePrefix } from '../record/role-names.ts'
import { collectiveOf, groupStacks, stackSampleOf, STOPPED, type RankStack } from '../record/stacks.ts'
import { command, dirOf, type Shared } from './define.ts'
import { style } from './io/output.ts'
import { findRunOrFault } from './status/disk-fault.ts'

interface Flags extends Shared {
  json?: true
}

const HELP = `
Ranks with the same stack are shown together, the smallest group first. The job keeps running, and no ptrace
rights are needed. The command needs write access to the run directory.

Example:
  rankzero stacks latest`

export const stacksCommand = (): Command =>
  command('stacks')
    .description('Show where the main thread of every Python rank is now, on all nodes.')
    .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
    .option('--json', 'Print one JSON object')
    .addHelpText('after', HELP)
    .action(async (run: string, flags: Flags) => {
      const found = findRunOrFault(dirOf(flags), run)
      const { at, processes } = await ask(found)
      const stacks = groupStacks(processes.map(stackOf))
      const ranks = processes.map(({ role, rank, host, pid }) => ({ role, rank, host, pid }))
      const json = `${JSON.stringify({ run: found.run, at, stacks, ranks })}\n`
      process.stdout.write(flags.json === true ? json : printableAll(stacks).map(stackText).join('\n'))
    })

async function ask(found: FoundRun): Promise<StacksAnswer> {
  const fail = (what: string, fix: string): never => {
    throw new RankzeroError('USAGE', `no stacks for run ${found.run}: ${what}`, fix)
  }
  const { state } = lookAt(found)
  if (state === 'ended' || state === 'interrupted') {
    fail('it is no longer running', 'the stacks of a hang are among the findings of rankzero status --json')
  }
  const answer = await askAggregator(found.dir, 'stacks').catch((error: unknown) =>
    fail(messageOf(error), `run the command as a user who can write to ${found.dir}`),
  )
  if (answer === null) return fail('its aggregator did not answer', 'check the run with rankzero status')
  if (answer.processes.length > 0) return answer
  return fail(
    'none of its processes has a probe',
    'stacks need running Python ranks, with diagnosis turned on',
  )
}

function stackOf({
  role,
  rank,
  host,
  alive,
  silent,
  counters,
  os,
  stack,
}: StacksAnswer['processes'][0]): RankStack {
  const without = (error: string): RankStack => ({ role, rank, frames: [], error })
  if (!alive) return without('the process has exited')
  if (silent) return without(`node ${host} sends no heartbeats`)
  if (os.state === 'T') return without(STOPPED)
  if (stack === null) return without('the process did not answer')
  const sample = stackSampleOf(stack)
  return {
    role,
    rank,
    frames: sample.frames,
    collective: collectiveOf(sample, counters),
    error: sample.error,
  }
}

function stackText({ role, ranks, frames, collective, error }: Stack): string {
  const detail = error === undefined ? (collective === undefined ? '' : `: in ${collective}`) : `: ${error}`
  const lines = frames.map(({ file, line, function: name }) => `  File "${file}", line ${line}, in ${name}\n`)
  return `${style('bold', `${rolePrefix(role)}${ranksText(ranks, Infinity)}`)}${detail}\n${lines.join('')}`
}
