/**
 * Why COMMAND cannot be started, in words for whoever typed it: looked for as a shell would, before anything
 * is started for it, and asked again when the system refuses it all the same.
 */
import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { commandLine } from './command.ts'
import { brokenScript } from './core-script.ts'

type Env = NodeJS.ProcessEnv

/** Null: it is there, can be executed, and so can what its first line names. */
export function whyNotRunnable([file = '', ...rest]: readonly string[], env: Env): RankzeroError | null {
  const places = placesOf(file, env)
  const found = places.filter(isFile)
  if (found.length === 0) return notFound(file, rest, env)
  const program = found.find(isExecutable)
  if (program === undefined) {
    return new RankzeroError('NOT_EXECUTABLE', `COMMAND ${found[0]} cannot be executed`,
      `chmod +x ${found[0]}, or run it with its interpreter: rankzero run -- ${interpreterOf(file)} ${file}`)
  }
  const isThere = (name: string): boolean => placesOf(name, env).some(isExecutable)
  const broken = brokenScript(firstBytes(program), program, isThere)
  if (broken === null) return null
  const { why, remedy } = broken
  return new RankzeroError('NOT_EXECUTABLE', `COMMAND ${program} cannot be executed: ${why}`, remedy)
}

/** What the system said when it was started, with its cause where there is one to be seen. */
export function whyNotStarted(command: readonly string[], env: Env, error: unknown): RankzeroError {
  const known = whyNotRunnable(command, env)
  if (known !== null) return known
  const [why, remedy] = CAUSES[errnoOf(error)]
    ?? [messageOf(error), 'run COMMAND without rankzero to see the full error']
  const code = errnoOf(error) === 'ENOENT' ? 'NOT_FOUND' : 'NOT_EXECUTABLE'
  return new RankzeroError(code, `COMMAND ${command[0]} cannot be started: ${why}`, remedy, { cause: error })
}

const CAUSES: Record<string, [why: string, remedy: string]> = {
  ENOENT: ['its dynamic loader is missing, or the working directory no longer exists',
    'check it with ldd; rebuild it here if it was built for musl or another distribution'],
  ENOEXEC: ['it was built for a different CPU architecture',
    'check it with the file command, and install a build for this machine'],
  E2BIG: ['its arguments and environment exceed the system size limit',
    'pass long lists in a file, and check the size of the environment with env | wc -c'],
  EAGAIN: ['the process limit was reached', 'raise ulimit -u, or start fewer processes'],
  ENOMEM: ['there is not enough memory for another process', 'start fewer processes, or request more memory'],
  ETXTBSY: ['another process is writing to it', 'try again when the write has finished'],
}

const placesOf = (file: string, env: Env): string[] => file.includes('/') ? [file]
  : file === '' ? [] : (env['PATH'] ?? '').split(delimiter).map((dir) => join(dir || '.', file))

function notFound(file: string, rest: readonly string[], env: Env): RankzeroError {
  const shown = JSON.stringify(file)
  const isThere = (name: string): boolean => placesOf(name, env).some(isFile)
  const [first = '', ...more] = file.trim().split(/\s+/)
  if (more.length > 0 && isThere(first)) {
    const [what, words] = /[|&;<>$`()*]/.test(file) ? ['run it in a shell', commandLine(['sh', '-c', file])]
      : ['remove the quotes around it', file]
    return new RankzeroError('NOT_FOUND', `COMMAND ${shown} is quoted as a single argument`,
      `${what}: rankzero run -- ${[words, commandLine(rest)].join(' ').trimEnd()}`)
  }
  if (isDirectory(file)) {
    return new RankzeroError('NOT_FOUND', `COMMAND ${shown} is a directory`, 'specify a program inside it')
  }
  const where = file.includes('/') ? '' : ' in PATH'
  const isHere = where !== '' && file !== '' && isFile(file)
  return new RankzeroError('NOT_FOUND', `COMMAND ${shown} was not found${where}`,
    isHere ? `it is in the current directory; use: rankzero run -- ${interpreterOf(file)} ${file}`
      : 'check its spelling; everything after -- is the command and its arguments')
}

const INTERPRETERS: Record<string, string> = {
  js: 'node', mjs: 'node', cjs: 'node', sh: 'bash', R: 'Rscript',
}
const interpreterOf = (file: string): string => INTERPRETERS[/\.(\w+)$/.exec(file)?.[1] ?? ''] ?? 'python'

/** What may not be looked at is not there, as for a shell: a folder in PATH may be somebody else's. */
function statOf(path: string): ReturnType<typeof statSync> | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch {
    return undefined
  }
}

const isFile = (path: string): boolean => statOf(path)?.isFile() === true
const isDirectory = (path: string): boolean => statOf(path)?.isDirectory() === true

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return isFile(path)
  } catch {
    return false
  }
}

/** As much of a first line as Linux reads. */
const LINE_BYTES = 256

/** '' of a program that may be executed but not read. */
function firstBytes(path: string): string {
  try {
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      const bytes = Buffer.alloc(LINE_BYTES)
      return bytes.toString('latin1', 0, readSync(fd, bytes, 0, LINE_BYTES, 0))
    } finally {
      closeSync(fd)
    }
  } catch {
    return ''
  }
}
