/** The Python versions that the tests of the client run with. provision.js installs them. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CACHE, PYTHON_VERSION } from './stamps.js'
import { currentTier } from './tiers.js'

/** The oldest and the newest version, and in the full tier those between them. */
export const SUPPORTED =
  currentTier() === 'full' ? ['3.11', '3.12', '3.13', '3.14', '3.15'] : ['3.11', '3.15']
/** A job may start these too, and rankzero must leave them alone. */
export const UNSUPPORTED = ['2.7', '3.10']

const INSTALL_MS = 600_000

/** @param {string} version */
export const pythonOf = (version) => join(CACHE, 'pythons', version, 'bin/python')

export const missingPythons = () =>
  [...new Set([PYTHON_VERSION, ...SUPPORTED, ...UNSUPPORTED])].filter((one) => !existsSync(pythonOf(one)))

function fromPyenv(version) {
  const { status, stdout } = spawnSync('pyenv', ['root'], { encoding: 'utf8' })
  const folder = status === 0 ? join(stdout.trim(), 'versions') : undefined
  if (folder === undefined || !existsSync(folder)) return undefined
  const name = readdirSync(folder).find((one) => one.startsWith(`${version}.`))
  return name === undefined ? undefined : join(folder, name)
}

/**
 * Links pyenv's installation of a version, or else installs it from conda-forge.
 * @param {string} version
 * @param {(command: string, args: string[], ms: number) => Promise<void>} run
 */
export async function installPython(version, run) {
  const prefix = dirname(dirname(pythonOf(version)))
  rmSync(prefix, { recursive: true, force: true })
  mkdirSync(dirname(prefix), { recursive: true })
  const installed = fromPyenv(version)
  if (installed !== undefined) return symlinkSync(installed, prefix)
  if (spawnSync('micromamba', ['--version']).status !== 0) {
    throw new Error(`The tests need Python ${version}. Install it with pyenv, or put micromamba on PATH.`)
  }
  return run(
    'micromamba',
    ['create', '-y', '-p', prefix, '-c', 'conda-forge', `python=${version}`],
    INSTALL_MS,
  )
}
