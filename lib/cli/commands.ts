import { runProgram, type Subcommand } from './program.ts'

/** Each is loaded when it is called: most of the time of a short command is that of loading it. */
const COMMANDS: Readonly<Record<string, () => Promise<Subcommand>>> = {
  run: async () => (await import('./run.ts')).runSubcommand,
  runs: async () => (await import('./runs-command.ts')).runsCommand,
  status: async () => (await import('./status/index.ts')).statusCommand,
  stop: async () => (await import('./stop.ts')).stopCommand,
  stacks: async () => (await import('./stacks.ts')).stacksCommand,
  console: async () => (await import('./console.ts')).consoleCommand,
  ui: async () => (await import('./ui.ts')).uiCommand,
  export: async () => (await import('./export/index.ts')).exportCommand,
  rename: async () => (await import('./manage/index.ts')).renameCommand,
  tag: async () => (await import('./manage/index.ts')).tagCommand,
  note: async () => (await import('./manage/index.ts')).noteCommand,
  archive: async () => (await import('./manage/index.ts')).archiveCommand,
  rm: async () => (await import('./manage/index.ts')).rmCommand,
  compare: async () => (await import('./compare.ts')).compareCommand,
  'undo-rewind': async () => (await import('./manage/undo-rewind.ts')).undoRewindCommand,
  artifacts: async () => (await import('./artifacts/index.ts')).artifactsCommand,
  audit: async () => (await import('./audit.ts')).auditCommand,
  sync: async () => (await import('./sync/index.ts')).syncCommand,
  copy: async () => (await import('./copy/index.ts')).copyCommand,
  import: async () => (await import('./import.ts')).importCommand,
  relay: async () => (await import('./relay.ts')).relayCommand,
  config: async () => (await import('./config.ts')).configCommand,
  doctor: async () => (await import('./doctor/command.ts')).doctorCommand,
  drill: async () => (await import('./drill/command.ts')).drillCommand,
  demo: async () => (await import('./demo.ts')).demoCommand,
  'fork-parent': async () => (await import('./fork.ts')).forkParentCommand,
  'state-step': async () => (await import('./state-step.ts')).stateStepCommand,
  redact: async () => (await import('./redact.ts')).redactCommand,
  columns: async () => (await import('./export/columns.ts')).columnsCommand,
}

/** All of them where they are listed, or where the name of one is looked for. */
function neededFor([first = '']: readonly string[]): string[] {
  if (first === '--version' || first === '-V') return []
  return Object.hasOwn(COMMANDS, first) ? [first] : Object.keys(COMMANDS)
}

/** Runs one command line; the exit status. */
export const runCommand = async (argv: readonly string[]): Promise<number> =>
  runProgram(argv, await Promise.all(neededFor(argv).map((name) => COMMANDS[name]!())))
