/** `rankzero compare --diff`: rebuilds the stored code of two runs in a temporary repository. */
import { spawnSync, type SpawnSyncOptions } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import { say } from '../base/terminal.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { LedgerStatus } from '../query/status/status-of-ledger.ts'
import { RunReader } from '../read.ts'
import type { FoundRun } from '../reader/find-run.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import type { Provenance } from '../record/provenance.ts'

/** `launch`: the number of one launch of the main role. */
type Compared = FoundRun & { launch?: number }
type Code = FoundRun & Provenance

/** The caller's variables could name another repository, and its configuration could change the diff. */
const ENV = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_'))),
  GIT_CONFIG_GLOBAL: '/dev/null',
  GIT_CONFIG_NOSYSTEM: '1',
}

export function printCodeDiff(found: readonly Compared[]): void {
  if (found.length !== 2) throw new RankzeroError('USAGE', '--diff compares two runs', 'name only two')
  const codes = found.map(codeOf)
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'rankzero-diff-'))
  const git = (args: string[], options?: SpawnSyncOptions) => run(scratch.path, args, options)
  const format = codes.some(({ commit }) => commit?.length === 64) ? 'sha256' : 'sha1'
  git(['init', '--quiet', '--bare', '--template=', `--object-format=${format}`])
  const places = new Set(['.', ...codes.flatMap(({ directory }) => directory ?? [])])
  writeFileSync(join(scratch.path, 'objects/info/alternates'), [...places].flatMap(objectsOf).join('\n'))
  const trees = codes.map((code) => treeOf(code, scratch.path))
  if (trees[0] === trees[1]) return say('the stored code of the two runs is the same')
  const { status, signal } = git(['diff-tree', '-r', '--patch', '--find-renames', ...trees], {
    stdio: 'inherit',
  })
  if (status !== 0 && signal !== 'SIGPIPE')
    throw new RankzeroError('NOT_READABLE', 'git could not compare the code', 'see its message above')
}

function run(cwd: string, args: string[], options: SpawnSyncOptions = {}) {
  const done = spawnSync('git', ['-C', cwd, ...args], { env: ENV, ...options, encoding: 'utf8' })
  if (done.error === undefined) return done
  throw new RankzeroError('NOT_FOUND', `--diff needs git: ${done.error.message}`, 'install git')
}

/** Warns about what the run has not stored, because the diff would present that as unchanged. */
function codeOf({ launch, ...whole }: Compared): Code {
  const found = { ...whole, run: launch === undefined ? whole.run : `${whole.run}@${launch}` }
  const code = { ...provenanceOf(whole, launch), ...found }
  if (!code.commit && code.patch === undefined) {
    const remedy = 'compare runs that have recorded their provenance'
    throw new RankzeroError('NOT_READABLE', `run ${found.run} has stored no code`, remedy)
  }
  const lacking = (code.leftOut ?? []).map(({ path, why }) => `${path} (${why})`)
  if (code.commit && code.changed === undefined) lacking.push('its uncommitted changes')
  if (code.differs?.some(({ fact }) => fact === 'commit' || fact === 'patch'))
    lacking.push('the code of ranks that differ from the majority')
  if (lacking.length > 0) say(printable(`the diff omits, of run ${found.run}: ${lacking.join(', ')}`))
  return code
}

function provenanceOf(found: FoundRun, launch: number | undefined): Provenance | undefined {
  const { provenance, roles } = new RunReader(found).status
  if (launch === undefined) return provenance
  const role = roles?.find(({ main }) => main)?.role ?? DEFAULT_ROLE
  const all = new LedgerStatus(found.dir).launches().filter(({ record }) => record.role === role)
  const made = all.find(({ record }) => record.launch === launch)?.made
  if (made !== undefined) return made
  const numbers = all.map(({ record }) => record.launch)
  const remedy = all.length === 0 ? 'omit the launch' : `name one from ${numbers[0]} to ${numbers.at(-1)}`
  throw new RankzeroError('USAGE', `run ${found.run} has no launch ${launch}`, remedy)
}

/** The object store of the repository around a directory, if there is one. */
function objectsOf(directory: string): string[] {
  const { status, stdout } = run(directory, ['rev-parse', '--git-path', 'objects'], { env: process.env })
  return status === 0 ? [resolve(directory, stdout.trim())] : []
}

function treeOf({ run: id, dir, commit, patch, remote }: Code, repository: string): string {
  if (run(repository, ['read-tree', ...(commit ? ['--end-of-options', commit] : ['--empty'])]).status !== 0) {
    throw new RankzeroError(
      'NOT_READABLE',
      printable(`cannot find commit ${commit} of run ${id}`),
      printable(`run the command in a clone of ${remote ?? 'its repository'} that has this commit`),
    )
  }
  if (patch !== undefined) {
    const path = resolve(dir, basename(patch))
    if (!existsSync(path)) sourceOfRun(dir).download({ is: 'attachments', dir })
    const { status, stderr } = run(repository, ['apply', '--cached', '--whitespace=nowarn', path])
    if (status !== 0) {
      throw new RankzeroError(
        'NOT_READABLE',
        printable(`cannot apply the patch of run ${id}: ${stderr.trim()}`),
        `if it changes a submodule, read it directly: ${path}`,
      )
    }
  }
  return run(repository, ['write-tree', '--missing-ok']).stdout.trim()
}
