/** Where provision.js installs, and from which lists. */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { keyOf } from './steps.js'

const inCheckout = resolve(import.meta.dirname, '../../.cache')
/** Environments record absolute paths, and .ci/run shares one cache between checkouts. */
export const CACHE = existsSync(inCheckout) ? realpathSync(inCheckout) : inCheckout
export const VENV = join(CACHE, 'venv')
const VERSION_FILE = resolve(import.meta.dirname, '../../.python-version')
/** The Python of VENV. */
export const PYTHON_VERSION = readFileSync(VERSION_FILE, 'utf8').trim()
const own = (name) => join(import.meta.dirname, name)
/** Of Python packages: for tests and launchers, the client that test/comet is held against, and others. */
export const LISTS = [
  'requirements.txt', 'requirements-comet.txt', 'requirements-read.txt', 'requirements-frameworks.txt',
  'requirements-trackers.txt',
].map(own)
/** Kept as wheels in .cache/pypi. */
export const INSTALLED = own('requirements-pypi.txt')
const SCRIPTS = ['horovod.sh', 'cuda_stubs.py', 'gloo_exit.py'].map(own)

/** Jupyter has a folder of its own, so that its pins need not agree with those of the frameworks. */
export const JUPYTER_LIST = own('requirements-jupyter.txt')
export const jupyterFolder = () => join(CACHE, `jupyter-${keyOf([VERSION_FILE, JUPYTER_LIST])}`)

/** The file that marks a complete installation. A changed list or script gives another name. */
export const stamp = () => join(VENV, `complete-${keyOf([VERSION_FILE, ...LISTS, INSTALLED, ...SCRIPTS])}`)
