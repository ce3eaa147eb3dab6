/**
 * A version as a directory to read from: links to the contents in the store, never a second copy.
 *
 * In: a reference, such as `digits:latest`. Out: which version that is now, and where its files are.
 * Invariants: the directory is whole or not there; its contents can only be read from now on, since other
 * versions have them as well; whoever cleans the store sees that they are in use.
 */
import { chmodSync, existsSync, renameSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { errnoOf, RankzeroError } from '../base/errors.ts'
import { removeAbandoned, temporaryPath } from '../base/temporary.ts'
import { sourceOf } from '../ledger/source.ts'
import { referenceOf } from './core-names.ts'
import { contentPath, storeOf, type Content } from './index.ts'
import { LAID_OUT } from './laid-out.ts'
import { hasRegistry, openRegistry, type ArtifactFile, type Registry, type Version } from './registry.ts'
import { makeDirectories, modesOf } from './sharing.ts'
import { isIntact, markUsed, REPAIR } from './usage.ts'

export interface InUse {
  /** `digits:3`. */
  version: string
  digest: string
  /** Absolute. */
  path: string
}

const DIGEST_CHARS = 12

/**
 * `project`: that of the calling run. `holder`: the process that reads the files.
 * @throws RankzeroError USAGE: there is no such version, or several; DAMAGED: files of it are missing.
 */
export function useVersion(parent: string, reference: string, project?: string, holder = process.pid): InUse {
  return withVersion({ parent, reference, project, holder }, (registry, version) => {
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
}

/** For the wandb and Comet drop-ins. @throws RankzeroError USAGE, as `useVersion`. */
export const describeVersion = (
  parent: string, reference: string, project?: string, holder = process.pid,
): Described => withVersion({ parent, reference, project, holder }, (registry, version) => ({
  ...version, entries: registry.files(version), numbers: registry.numbersOf(version),
  reference: referenceOf(version),
}))

function withVersion<T>(
  wanted: { parent: string; reference: string; project: string | undefined; holder: number },
  work: (registry: Registry, version: Version) => T,
): T {
  const { parent, reference, project } = wanted
  const own = sourceOf(parent).download({ is: 'version', ...wanted }) as string | undefined ?? reference
  const registry = hasRegistry(parent) ? openRegistry(parent) : null
  try {
    const version = registry?.find(own, project) ?? null
    if (version === null) {
      throw new RankzeroError('USAGE', `version ${JSON.stringify(reference)} not found in ${parent}`,
        'see rankzero artifacts list')
    }
    return work(registry!, version)
  } finally {
    registry?.close()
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
