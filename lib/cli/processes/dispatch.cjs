#!/usr/bin/env node
// dist/cli/main.js: loads the bundle of a run's process (see bundle.js), or else all other commands.
'use strict'
const [name = '', ...args] = process.argv.slice(2)
const major = parseInt(process.versions.node)
/** The newest Node that these flags were tried with. V8 complains on stderr of one that it does not know. */
const NEWEST = 26
/** Short and frequent commands, which spend most of their time on loading. */
const BUNDLES = new Map(
  Object.entries({ columns: 'columns', runs: 'runs', status: 'runs', '--help': 'help', '-h': 'help' }),
)

/** NODE_OPTIONS takes none of the flags that are set here. */
function setV8Flags(flags) {
  // First, since a changed flag voids the code cache of Node's own modules.
  for (const builtin of ['child_process', 'crypto', 'module', 'os', 'zlib']) require(`node:${builtin}`)
  require('node:v8').setFlagsFromString(flags)
}

function keepV8Small() {
  // Little outlives its round, so a young space that grows only costs memory.
  setV8Flags('--semi-space-growth-factor=1')
  // The bytes of dead batches lie outside of that space, and go only when it is collected: do that earlier.
  setV8Flags('--minor-gc-task-trigger=40')
  // TurboFan maps 6 MB of code and keeps 3 MB in each process. Our hot loops need only Maglev, the compiler
  // below it.
  if (process.config.variables.v8_enable_maglev) setV8Flags('--no-turbofan')
  // Optimizing undici's HTTP parser, which is WebAssembly, keeps 9 MB for a few small responses per second.
  if (name === 'aggregator') setV8Flags('--no-wasm-dynamic-tiering --no-wasm-tier-up')
}

function tuneBusyAggregator() {
  // By default, a large heap may grow to four times its live size between collections.
  setV8Flags('--heap-growing-percent=30')
  // Batches wait for their commit, so V8 would take them for long-lived, and need full collections for them.
  setV8Flags('--no-allocation-site-pretenuring')
}

const isSupervisor = ['run', 'session', 'keep-console'].includes(name)
if (isSupervisor || ['agent', 'aggregator', 'attach'].includes(name)) {
  // An aggregator that serves many nodes, or may replay a long ledger, needs speed more than 15 MB.
  const isBusy = args.includes('--wide') || (args.includes('--resume') && !args.includes('--new'))
  if (major <= NEWEST && name !== 'attach' && !(name === 'aggregator' && isBusy)) keepV8Small()
  else if (major <= NEWEST && name === 'aggregator') tuneBusyAggregator()
  require(`./${isSupervisor ? 'run' : name}/index.js`)
} else if (BUNDLES.has(name)) {
  require(`./${BUNDLES.get(name)}/index.js`)
} else {
  void import('../commands.js')
}
