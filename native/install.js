/**
 * After `npm install`, and by hand: builds what this machine lacks, once: the addon, and SQLite where Node
 * has none. Never fails an install: it says what is missing, what works all the same, and what to do.
 */
import { spawn, spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { withoutNpmTarget } from './npm-environment.js'
import { tell } from './tell.js'

const here = dirname(fileURLToPath(import.meta.url))
/** lib/ledger looks for it there. */
const ownCopy = join(here, 'build', 'sqlite')
const OWN = './node_modules/better-sqlite3'
const node = `Node ${process.versions.node}`
/** Who waits longer (ms) is told for what. */
const QUIET_MS = 10_000

/** In a process of its own: a copy that was built for another Node may crash. */
function sqliteLoads(name) {
  const open = "new (require('module').createRequire(process.argv[1])(process.argv[2]))(':memory:').close()"
  return spawnSync(process.execPath, ['-e', open, join(ownCopy, 'any.js'), name]).status === 0
}

/** The prefix of the running Node, if Node's own headers, of this very ABI, are there. */
function headersPrefix() {
  const prefix = dirname(dirname(realpathSync(process.execPath)))
  const header = join(prefix, 'include', 'node', 'node_version.h')
  if (!existsSync(header)) return null
  const abi = /#define NODE_MODULE_VERSION (\d+)/.exec(readFileSync(header, 'utf8'))?.[1]
  return abi === process.versions.modules ? prefix : null
}

/**
 * better-sqlite3 compiles with -O3 and SQLite's extensions, which takes four times as long. rankzero uses no
 * extension, and stores large blobs, whose cost is in system calls. The user's own flags come last and win.
 */
function compilerFlags({ CFLAGS = '', CXXFLAGS = '' }) {
  const unused = ['FTS3', 'FTS4', 'FTS5', 'RTREE', 'GEOPOLY', 'DBSTAT_VTAB', 'STAT4']
  const flags = ['-O1', ...unused.map((name) => `-USQLITE_ENABLE_${name}`)].join(' ')
  return { CFLAGS: `${flags} ${CFLAGS}`, CXXFLAGS: `-O1 ${CXXFLAGS}` }
}

function npmEnvironment() {
  const env = withoutNpmTarget(process.env)
  const prefix = headersPrefix()
  // Without them node-gyp downloads some.
  const headers = prefix === null ? {} : { npm_config_nodedir: prefix }
  return { ...env, ...headers, ...compilerFlags(env), JOBS: 'max' }
}

/** `npm ci` in our own copy; what it said, or null when all went well. */
function npmCi() {
  const cli = process.env.npm_execpath ?? ''
  const npm = cli.endsWith('npm-cli.js') ? [process.execPath, cli] : ['npm']
  const flags = ['--no-audit', '--no-fund', '--foreground-scripts', '--ignore-scripts=false']
  const [program, ...words] = [...npm, 'ci', ...flags]
  let said = ''
  return new Promise((done) => {
    const stdio = ['ignore', 'pipe', 'pipe']
    const child = spawn(program, words, { cwd: ownCopy, env: npmEnvironment(), stdio })
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => { said += chunk })
    child.on('error', (error) => done(error.message))
    child.on('close', (status) => done(status === 0 ? null : said))
  })
}

/**
 * better-sqlite3 is no dependency: npm would compile it for every Node, and once more for a git URL. It comes
 * as a built file where GitHub can be reached, else it is compiled.
 */
async function installSqlite() {
  rmSync(ownCopy, { recursive: true, force: true })
  mkdirSync(ownCopy, { recursive: true })
  for (const name of ['package.json', 'package-lock.json']) {
    copyFileSync(join(here, 'sqlite', name), join(ownCopy, name))
  }
  const slow = setTimeout(() => {
    tell(`compiling SQLite, once, for about half a minute; ${node} has none, Node 22.13 and newer have`)
  }, QUIET_MS)
  const failure = await npmCi()
  clearTimeout(slow)
  if (failure === null && sqliteLoads(OWN)) return true
  rmSync(ownCopy, { recursive: true, force: true })
  const end = (failure ?? 'it was built, but does not load').trim().split('\n').slice(-12).join('\n')
  console.log(`rankzero: SQLite could not be built:\n${end}`)
  return false
}

/** npm installs a clone of a git URL only to pack it: nobody runs what is compiled there. */
function isOnlyPacked() {
  const { _PACOTE_NO_PREPARE_: packing, npm_config_local_prefix: project } = process.env
  return Boolean(packing && project) && realpathSync(project) === realpathSync(dirname(here))
}

async function install() {
  spawnSync(process.execPath, [join(here, 'build.js')], { stdio: 'inherit' })
  if (isBuiltin('node:sqlite') || sqliteLoads(OWN)) return
  if (await installSqlite() || sqliteLoads('better-sqlite3')) return
  tell(`${node} has no SQLite, and none could be built: this machine can log to a run, but cannot hold one. `
    + 'Use Node 22.13 or newer, or install g++, make and python3, then run: '
    + `node ${fileURLToPath(import.meta.url)}`)
}

// The first of our scripts there, after the tools that build us have come.
if (isOnlyPacked()) tell('building from source, which a git URL needs: some seconds more')
else if (process.platform === 'win32') tell('on Windows, nothing is recorded or read. Install it in WSL')
else await install()
