/**
 * How this copy of rankzero came here, and the words that fit it: whatever tells a person to install, build
 * or call something of ours takes them from here.
 */
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { ownFile } from './package.ts'

/** What to do, each as one sentence or command. */
interface Words {
  /** How the command is typed. */
  command: string
  /** The addon does not load. */
  addon: string
  zeromq: string
  /** This Node is too old for us. */
  node: string
  /** Another Python is to have the client of this very version; `python` is its path. */
  client: (python: string) => string
}

export interface Installation extends Words {
  by: 'npm' | 'pip' | 'checkout'
  /** The folder of our package.json. */
  path: string
}

const INSTALL_NODE = 'install Node 26 or newer'

export function installation(path = ownFile('.')): Installation {
  const { version, installedBy } = manifestIn(path)
  if (installedBy === 'pip') return { by: 'pip', path, ...ofPip(version) }
  // Sources are in no package.
  if (existsSync(join(path, 'lib/base/package.ts'))) return { by: 'checkout', path, ...ofCheckout(path) }
  return { by: 'npm', path, ...ofNpm(path) }
}

/** The wheel says so itself: its package.json is written for it. */
interface Manifest { version: string; installedBy?: 'pip' }

/** Somebody who has put us into a bundle has none of ours. */
function manifestIn(path: string): Manifest {
  const file = join(path, 'package.json')
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) as Manifest : { version: '' }
}

/** Node came with it, unless somebody names another. */
function ofPip(version: string): Words {
  const node = 'unset RANKZERO_NODE, or set it to the path of Node 26 or newer'
  return {
    command: 'rankzero', node,
    addon: 'install a C compiler, then reinstall rankzero from its checkout',
    zeromq: 'reinstall rankzero from the same source with: pip install --force-reinstall',
    client: (python) => `${inShell(python)} -m pip install rankzero==${version}`,
  }
}

function ofCheckout(path: string): Words {
  const build = `node ${inShell(join(path, 'native', 'install.js'))}`
  return {
    command: 'npx rankzero',
    addon: `install a C compiler, then: ${build}`,
    zeromq: `cd ${inShell(path)} && npm rebuild zeromq`,
    node: INSTALL_NODE,
    client: clientFrom(path),
  }
}

function ofNpm(path: string): Words {
  const rebuild = `npm rebuild${isGlobal(path) ? ' -g' : ''}`
  return {
    command: isGlobal(path) ? 'rankzero' : 'npx rankzero',
    addon: `install a C compiler, then: ${rebuild} rankzero`,
    zeromq: `${rebuild} zeromq`,
    node: INSTALL_NODE,
    client: clientFrom(path),
  }
}

const clientFrom = (path: string) => (python: string): string =>
  `${inShell(python)} -m pip install ${inShell(join(path, 'lib', 'python'))}`

/** `npm install -g` puts packages into lib/node_modules of a prefix, which is no project. */
function isGlobal(path: string): boolean {
  const above = dirname(dirname(path))
  return basename(dirname(path)) === 'node_modules' && basename(above) === 'lib'
    && !existsSync(join(above, 'package.json'))
}

/** As a shell takes it for one word. */
const inShell = (path: string): string =>
  /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll('\'', '\'\\\'\'')}'`
