/**
 * A version as a directory to read from: links to the contents in the store, never a second copy.
 *
 * In: a reference, such as `digits:latest`. Out: which version that is now, and where its files are.
 * Invariants: the directory is whole or not there; its contents can only be read from now on, since other
 * versions have them as well; whoever cleans the store sees that they are in use.
 */
import { chmodSync, existsSync, renameSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { isBucketDir } from '../base/bucket-dir.ts'
import { sleepSync } from '../base/clock.ts'
import { errnoOf, RankzeroError } from '../base/errors.ts'
import { removeAbandoned, temporaryPath } from '../base/temporary.ts'
import { sourceOf } from '../ledger/source.ts'
import { askHead, awaitEarlierCalls, type Wanted } from './ask-head.ts'
import { referenceOf } from './core-names.ts'
import { contentPath, storeOf, type Content } from './index.ts'
import { LAID_OUT } from './store/laid-out.ts'
import { openRegistry, type ArtifactFile, type Registry, type Version } from './registry.ts'
import { REGISTRY_FILE } from './registry-file.ts'
import { makeDirectories, modesOf } from './store/sharing.ts'
import { isIntact, markUsed, REPAIR } from './store/usage.ts'

export interface InUse {
  /** `digits:3`. */
  version: string
  digest: string
  /** Absolute. */
  path: string
}

const DIGEST_CHARS = 12

/** The process that reads the files. */
export interface Caller {
  holder: number
  /** The journal of its open run, or ''. */
  journal: string
  /** The run may be stored on another node, whose disk this one does not share. */
  isRemote: boolean
}

const THIS_PROCESS: Caller = { holder: process.pid, journal: '', isRemote: false }

/**
 * `project`: that of the calling run.
 * @throws RankzeroError USAGE if there is no such version, or several. After any other error, it may exist.
 */
export function useVersion(parent: string, reference: string, project?: string, by = THIS_PROCESS): InUse {
  return withVersion({ parent, reference, project }, by, (registry, version) => {
    const { name, digest } = version
    // An incomplete one may get more files.
    const path = join(parent, LAID_OUT, name, `${version.version}-${digest.slice(0, DIGEST_CHARS)}`)
    link(parent, path, registry.files(version))
    return { version: referenceOf(version), digest, path }
  })
}

export interface Described extends Version {
  entries: ArtifactFile[]
  /** wandb and Comet count versions per project, so their numbers are positions in this list. */
  numbers: number[]
  reference: string
  isLatest: boolean
}

const describe = (registry: Registry, version: Version): Omit<Described, 'entries'> => ({
  ...version, numbers: registry.numbersOf(version), reference: referenceOf(version),
  isLatest: registry.isLatest(version),
})

/** For the wandb and Comet drop-ins. @throws RankzeroError USAGE, as `useVersion`. */
export const describeVersion = (
  parent: string, reference: string, project?: string, by = THIS_PROCESS,
): Described => withVersion({ parent, reference, project }, by, (registry, version) => ({
  ...describe(registry, version), entries: registry.files(version),
}))

/** For wandb's `logged_artifacts()`. It fetches no files. */
export function versionsOfRun(parent: string, run: string): Omit<Described, 'entries'>[] {
  sourceOf(parent).registry()
  if (!statSync(join(storeOf(parent), REGISTRY_FILE), { throwIfNoEntry: false })) return []
  const registry = openRegistry(parent)
  try {
    return registry.list({ run }).map((version) => describe(registry, version))
  } finally {
    registry.close()
  }
}

function withVersion<T>(
  wanted: Wanted, { holder, journal, isRemote }: Caller, work: (registry: Registry, version: Version) => T,
): T {
  const { parent, reference, project } = wanted
  let own = reference
  let run: string | undefined
  if (isBucketDir(parent)) {
    own = String(sourceOf(parent).download({ is: 'version', ...wanted, holder, use: { journal } }))
  } else if (journal !== '') {
    if (isRemote) own = blockOn(askHead(wanted, journal))
    else run = blockOn(awaitEarlierCalls(wanted, journal))
  }
  // A store that cannot be read is not an empty one.
  const exists = own !== '' && statSync(join(storeOf(parent), REGISTRY_FILE), { throwIfNoEntry: false })
  const registry = exists ? openRegistry(parent) : null
  try {
    const version = registry?.find(own, project, run) ?? null
    if (version === null) {
      throw new RankzeroError('USAGE', `version ${JSON.stringify(reference)} not found in ${parent}`,
        'see rankzero artifacts list')
    }
    return work(registry!, version)
  } finally {
    registry?.close()
  }
}

function blockOn<T>(waits: Generator<number, T>): T {
  for (;;) {
    const next = waits.next()
    if (next.done === true) return next.value
    sleepSync(next.value)
  }
}

function link(parent: string, path: string, files: readonly ArtifactFile[]): void {
  const own = files.filter(({ uri }) => uri === undefined)
    .map(({ path: name, rank, size, sha256 }) => ({ name, rank, content: { size: size!, sha256: sha256! } }))
  for (const { name, rank, content } of own) mustBeIntact(parent, name, rank, content)
  if (existsSync(path)) return
  const unfinished = temporaryPath(path)
  const modes = modesOf(storeOf(parent))
  makeDirectories(unfinished, modes)
  removeAbandoned(path)
  for (const { name, content } of own) {
    const folder = dirname(join(unfinished, name))
    makeDirectories(folder, modes)
    symlinkSync(relative(folder, contentPath(parent, content)), join(unfinished, name))
  }
  try {
    renameSync(unfinished, path)
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true })
    // Another rank was first.
    if (!['ENOTEMPTY', 'EEXIST'].includes(errnoOf(error) ?? '')) throw error
  }
}

function mustBeIntact(parent: string, name: string, rank: number, content: Content): void {
  const path = contentPath(parent, content)
  makeReadOnly(path)
  markUsed(storeOf(parent), content)
  if (isIntact(storeOf(parent), content)) return
  if (existsSync(path)) {
    throw new RankzeroError('DAMAGED', `the content of ${name} is damaged or unreadable: ${path}`, REPAIR)
  }
  throw new RankzeroError('DAMAGED', `the content of ${name} is missing from ${parent}/.assets`,
    `copy .assets/${content.sha256} from the node of rank ${rank}, which logged it`)
}

function makeReadOnly(path: string): void {
  try {
    const { mode } = statSync(path)
    if ((mode & 0o222) !== 0) chmodSync(path, mode & 0o444)
  } catch {
    // It is missing, belongs to another user, or is on a read-only file system.
  }
}
