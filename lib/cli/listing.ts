/** The commands that `rankzero --help` lists. It shows them without loading their code. */
import type { Command } from 'commander'
import { bare } from './define.ts'

/** By section and usage, each command's summary. The other commands are for programs only. */
export const SECTIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Train:': {
    'run [options] <COMMAND...>': 'Run a training command and collect the logs of all its ranks in one run',
    'stop [options] <RUN>': 'Ask all ranks of a live run to stop at the same step',
    'demo [options]': 'Train a small example model and show the merged metrics',
  },
  'View results:': {
    'ui [options] [RUN...]': 'Serve a live dashboard of runs and their charts',
    'runs [options]': 'List runs with their latest metric values',
    'status [options] [RUN]': 'Show the state, ranks, metrics and backends of a run',
    'compare [options] <RUN...>':
      'Show why runs differ: hyperparameters, code, packages, hardware and metrics',
    'console [options] [RUN]': 'Show the output of all ranks, collapsing identical lines',
    'export [options] [RUN]': 'Export metrics as JSON Lines, CSV or Parquet',
  },
  'Organize runs:': {
    'rename [options] <RUN> <NAME>': "Change a run's name",
    'tag [options] <RUN> <TAG...>': "Add or remove a run's tags",
    'note [options] <RUN> [TEXT]': "Set or print a run's notes",
    'archive [options] <RUN...>': 'Hide runs from lists without deleting them',
    'rm [options] <RUN...>': 'Delete runs',
    'undo-rewind [options] <RUN>': 'Restore what the last rewind of an ended run discarded',
    artifacts: 'Manage versioned models, datasets and other files',
  },
  'Move data:': {
    'sync [options] [RUN...]': 'Deliver the pending data of an ended or interrupted run',
    'copy [options] <RUN> <DIR>': 'Copy a run between a directory and a bucket',
    'import [options] <PATH...>': 'Import TensorBoard logs and offline W&B runs',
    'relay [options]': 'Rebuild runs from a Kafka topic and deliver them to other backends',
  },
  'Troubleshoot:': {
    'stacks [options] [RUN]': 'Show the Python stack of every rank of a live run',
    'doctor [options]': 'Diagnose rank detection and the environment',
    config: 'Inspect the configuration',
    'audit [options] [RUN]': 'Verify that every logged point is accounted for',
    'drill [options]': 'Inject faults into a test run and verify that no data is lost',
  },
}

const LISTED = Object.entries(SECTIONS).flatMap(([heading, commands]) =>
  Object.entries(commands).map(([usage, summary]) => ({
    name: usage.replace(/ .*/, ''),
    heading,
    usage,
    summary,
  })),
)

/** Commands that have nothing but their name, for a program that only shows its help. */
export const PLACEHOLDERS = LISTED.map(
  ({ name }) =>
    (): Command =>
      bare(name),
)

/** Adds the commands to the program, in the order and with the texts of the list. */
export function addCommands(program: Command, commands: readonly Command[]): void {
  const unlisted = new Map(commands.map((one) => [one.name(), one]))
  for (const { name, heading, summary } of LISTED) {
    const one = unlisted.get(name)
    if (one !== undefined) program.addCommand(one.helpGroup(heading).summary(summary))
    unlisted.delete(name)
  }
  for (const one of unlisted.values()) program.addCommand(one, { hidden: true })
  program.configureHelp({
    subcommandTerm: (one) => LISTED.find(({ name }) => name === one.name())?.usage ?? one.name(),
  })
}
