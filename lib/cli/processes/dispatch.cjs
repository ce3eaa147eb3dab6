#!/usr/bin/env node
// dist/cli/main.js: loads the bundle of a run's process (see bundle.js), or else all other commands.
'use strict'
const name = process.argv[2] ?? ''
if (['run', 'agent', 'aggregator'].includes(name)) require(`./${name}/index.js`)
else void import('../commands.js')
