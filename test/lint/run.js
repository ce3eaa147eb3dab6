/**
 * `npm run lint [-- --fix]`: files added since BASE (new-files.js) go through oxlint or ruff, by the rules in
 * .oxlintrc.json and ruff.toml; the whole Python client, and new Python programs, through `mypy --strict`.
 * Files added since FORMAT_BASE are also formatted, by oxfmt or `ruff format`.
 * Then the tests are type-checked, and test/tidy.long.test.ts checks layers and sizes.
 * ruff and mypy are installed into .cache/lint when that is not there.
 */
import { spawn } from 'node:child_process'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { keyOf, makeSteps } from '../setup/steps.js'
import { FORMAT_BASE, newFiles } from './new-files.js'

const ROOT = join(import.meta.dirname, '../..')
const VENV = join(ROOT, '.cache/lint')
const PYTHON = join(VENV, 'bin/python')
const CLIENT = 'lib/python/rankzero'
const LIST = join(import.meta.dirname, 'requirements.txt')
/** More than an installation ever took; this (ms) is for one that hangs. */
const INSTALL_MS = 600_000
const fix = process.argv.slice(2)

/** Installs ruff and mypy, once for each list of them; false when that failed, which it has said. */
async function pythonTools() {
  const stamp = join(VENV, `complete-${keyOf([LIST])}`)
  if (existsSync(stamp)) return true
  const { run, step, whole } = makeSteps('lint', join(ROOT, '.cache/lint.log'))
  await whole(() => step('ruff and mypy', async () => {
    rmSync(VENV, { recursive: true, force: true })
    await run('python3', ['-m', 'venv', VENV], INSTALL_MS)
    const pip = ['-m', 'pip', 'install', '--disable-pip-version-check', '--no-deps', '--no-compile']
    await run(PYTHON, [...pip, '-r', LIST], INSTALL_MS)
    writeFileSync(stamp, '')
  }))
  return existsSync(stamp)
}

/** Runs a checker and shows what it found; whether it found nothing. */
async function check(name, command, args, cwd = ROOT) {
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = new Promise((done) => {
    child.on('error', (error) => done(error.message))
    child.on('close', done)
  })
  const [out, complaint, status] = await Promise.all([text(child.stdout), text(child.stderr), ended])
  if (status !== 0) console.error(`${out}${complaint}lint: ${name} ended with ${status}`)
  return status === 0
}

const mypy = (args, cwd) =>
  check('mypy', PYTHON, ['-m', 'mypy', '--strict', '--cache-dir', join(ROOT, '.cache/mypy'), ...args], cwd)

async function checkPython(files) {
  if (!await pythonTools()) return false
  // The examples for frameworks are as people write them, without types.
  const isProgram = (file) => !file.startsWith(`${CLIENT}/`)
    && !/^(test|examples\/frameworks|lib\/python\/take)\//.test(file)
  const good = [
    files.length === 0 || await check('ruff', join(VENV, 'bin/ruff'), ['check', '--quiet', ...fix, ...files]),
    // From there, mypy finds the settings of its own in pyproject.toml.
    await mypy([basename(CLIENT)], join(ROOT, dirname(CLIENT))),
  ]
  // One at a time: programs of two folders may have the same name, which a run of mypy does not take.
  // As a namespace package, the run directory ./rankzero/ would pass for an empty client.
  const flags = ['--ignore-missing-imports', '--no-namespace-packages']
  for (const file of files.filter(isProgram)) good.push(await mypy([...flags, file], ROOT))
  return good.every(Boolean)
}

async function checkScripts(files) {
  if (files.length === 0) return true
  const oxlint = join(ROOT, 'node_modules/oxlint/bin/oxlint')
  return check('oxlint', process.execPath, [oxlint, ...fix, ...files])
}

async function checkFormat(scripts, python) {
  const mode = fix.includes('--fix') ? [] : ['--check']
  const oxfmt = join(ROOT, 'node_modules/oxfmt/bin/oxfmt')
  const good = [
    scripts.length === 0 || await check('oxfmt', process.execPath, [oxfmt, ...mode, ...scripts]),
    python.length === 0 || await check('ruff format', join(VENV, 'bin/ruff'), ['format', ...mode, ...python]),
  ]
  if (good.includes(false)) console.error('lint: `npm run lint -- --fix` formats these files')
  return good.every(Boolean)
}

const byLanguage = (files) =>
  [/\.([cm]?[jt]s|tsx)$/, /\.pyi?$/].map((kind) => files.filter((file) => kind.test(file)))

const { files, from } = newFiles(ROOT)
const [scripts, python] = byLanguage(files)
console.log(`lint: ${scripts.length} new scripts and ${python.length} new Python files (${from})`)
const results = await Promise.all([checkScripts(scripts), checkPython(python)])
results.push(await checkFormat(...byLanguage(newFiles(ROOT, FORMAT_BASE).files)))
const own = (name, ...args) => check(name, join(ROOT, 'node_modules/.bin', name), args)
results.push(await own('tsc', '-p', 'tsconfig.test.json'), await own('vitest', 'run', 'test/tidy'))
if (!results.every(Boolean)) process.exitCode = 1
