/**
 * Builds the addon and Python's C writer when the package is installed: plain cc and the headers of
 * node-api-headers, about a second.
 * Never fails an install: without a compiler one line says so, and the package works on segments.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { crc32 as crcOfZlib } from 'node:zlib'
import { include_dir as headers } from 'node-api-headers'

const here = dirname(fileURLToPath(import.meta.url))
const addon = join(here, 'build', 'rankzero.node')
const writer = join(here, 'build', 'writer.abi3.so')
const cc = process.env.CC || 'cc'

function libraryArguments(output, sources, extra) {
  const link = process.platform === 'darwin' ? ['-undefined', 'dynamic_lookup'] : []
  return [
    '-std=gnu23', '-O2', '-Wall', '-Wextra', '-fPIC', '-shared', '-fvisibility=hidden',
    ...extra, ...link, '-o', output, ...sources.map((name) => join(here, name)),
  ]
}

/** Arguments of the compiler for the addon; also used by the test that builds under sanitizers. */
export function compilerArguments(output, extra = []) {
  const sources = ['binding.c', 'linux.c', 'other.c', 'lock.c', 'crc32.c']
  return libraryArguments(output, sources, [`-I${headers}`, ...extra])
}

const writerArguments = (output) => libraryArguments(output, ['python/writer.c', 'crc32.c'], ['-fno-plt'])

/** Returns why it failed, or null. */
function compile(out, argumentsFor) {
  mkdirSync(dirname(out), { recursive: true })
  // Another name first: a process that has the old file loaded keeps it.
  const fresh = `${out}.${process.pid}`
  const { status, stderr, error } = spawnSync(cc, argumentsFor(fresh), { encoding: 'utf8' })
  if (status === 0) {
    renameSync(fresh, out)
    return null
  }
  rmSync(fresh, { force: true })
  const failure = stderr?.split('\n', 1)[0] ?? error
  return error?.code === 'ENOENT' ? `no C compiler (${cc})` : `${cc} failed: ${failure}`
}

/** lib/python/rankzero/_journal/native.py loads the writer only if this fits. */
function stampWriter() {
  const { version } = JSON.parse(readFileSync(join(here, '..', 'package.json'), 'utf8'))
  writeFileSync(`${writer}.stamp`, `${version} ${crcOfZlib(readFileSync(writer))}\n`)
}

function build() {
  const remedy = `Set CC, and run: node ${fileURLToPath(import.meta.url)}`
  const noAddon = compile(addon, compilerArguments)
  if (noAddon !== null) return `${noAddon}; without the addon each log() is one write to a file. ${remedy}`
  const noWriter = compile(writer, writerArguments)
  if (noWriter !== null) return `${noWriter}; without the C writer log() in Python is slower. ${remedy}`
  stampWriter()
  return 'native addon built'
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(`rankzero: ${build()}`)
