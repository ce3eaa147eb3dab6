/**
 * Brings the peers: those in Python into a virtual environment of `.cache`, those in Node, and what draws the
 * pictures, into node_modules of this folder. `npm install` of rankzero itself brings none of it. Without
 * anything to do it is over in a second. What the commands print is in `.cache/bench/install.log`.
 * `node bench/install.js checkpoints` or `long` brings only the peers of those trials.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import * as pythons from '../test/setup/pythons.js'
import { keyOf, makeSteps } from '../test/setup/steps.js'
import { PYTHONS, benchPath } from './kit.js'

const INSTALL_MS = 1_800_000
/** Aim has no build for the Python of the other peers. */
const AIM_PYTHON = '3.11'
const cache = benchPath('../.cache/bench')
const stubs = benchPath('../test/setup/cuda_stubs.py')
const { run, step, whole } = makeSteps('bench', join(cache, 'install.log'))

/** `scripts` run in the new environment after the packages of `list` are installed. */
async function installPython(what, python, list, scripts = [], base = 'python3') {
  const venv = dirname(dirname(python))
  const stamp = join(venv, `complete-${keyOf([list, ...scripts])}`)
  if (existsSync(stamp)) return
  await step(what, async () => {
    await run(base, ['-m', 'venv', '--clear', venv], INSTALL_MS)
    const options = ['--disable-pip-version-check', '--no-deps']
    await run(python, ['-m', 'pip', 'install', ...options, '-r', list], INSTALL_MS)
    for (const script of scripts) await run(python, [script], INSTALL_MS)
  })
  writeFileSync(stamp, '')
}

async function installNode() {
  const key = keyOf([benchPath('package-lock.json')])
  const stamp = benchPath(`node_modules/complete-${key}`)
  if (existsSync(stamp)) return
  const options = { cwd: benchPath('.') }
  await step('peers in Node', () => run('npm', ['ci', '--no-audit', '--no-fund'], INSTALL_MS, options))
  writeFileSync(stamp, '')
}

const only = process.argv.slice(2).join(' ')
if (!['', 'checkpoints', 'long'].includes(only)) {
  console.error(`bench: cannot install '${only}': give checkpoints, long, or nothing for all peers`)
  process.exit(2)
}
await whole(async () => {
  for (const [trial, what] of [['checkpoints', 'wandb and dvc'], ['long', 'readers of long runs']]) {
    if (only !== '' && only !== trial) continue
    await installPython(what, PYTHONS[trial], benchPath(`requirements-${trial}.txt`))
  }
  if (only !== '') return
  const list = benchPath('requirements.txt')
  await installPython('peers in Python (torch and others)', PYTHONS.venv, list, [stubs])
  if (!existsSync(pythons.pythonOf(AIM_PYTHON))) await pythons.installPython(AIM_PYTHON, run)
  await installPython('Aim', PYTHONS.aim, benchPath('requirements-aim.txt'), [], pythons.pythonOf(AIM_PYTHON))
  await installNode()
})
