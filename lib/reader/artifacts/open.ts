import { existsSync } from 'node:fs'
import { userInfo } from 'node:os'
import { resolve } from 'node:path'
import { labelerOf } from '../../artifact/core-projects.ts'
import { storeOf } from '../../artifact/index.ts'
import { hasRegistry, openRegistry, type Registry, type Version } from '../../artifact/registry.ts'
import { findSetting, type Sources } from '../../config/find.ts'
import { RankzeroError } from '../../base/errors.ts'
import { hostName } from '../../base/platform.ts'
import { sourceOf } from '../../ledger/source.ts'

/** Closes it after the work. @throws RankzeroError NO_SUCH_ARTIFACT: there are none. */
export function withRegistry<T>(dir: string, work: (registry: Registry) => T): T {
  sourceOf(dir).registry()
  if (!hasRegistry(dir)) throw noArtifacts(dir)
  return within(dir, work)
}

/** Also where there are only assets of runs; `make`: a registry for them. */
export function withStore<T>(dir: string, work: (registry: Registry) => T, make = false): T {
  if (!existsSync(storeOf(dir))) throw noArtifacts(dir)
  return within(dir, work, make)
}

function within<T>(dir: string, work: (registry: Registry) => T, make = false): T {
  const registry = openRegistry(dir, { make })
  try {
    return work(registry)
  } finally {
    registry.close()
  }
}

const noArtifacts = (dir: string): RankzeroError => new RankzeroError('NO_SUCH_ARTIFACT',
  `no artifacts in ${resolve(dir)}`, 'set --dir or RANKZERO_DIR to the directory that contains the runs')

/** Undefined if nothing sets a project: a name that several projects have is then ambiguous. */
export function callerProject(sources: Sources): string | undefined {
  const { value, origin } = findSetting('project', sources)
  return origin.from === 'default' ? undefined : value ?? undefined
}

/** The versions of `[PROJECT/]NAME`. Without a project, those of every project that has the name. */
export function versionsNamed(registry: Registry, reference: string, project?: string): Version[] {
  const { name, projects } = registry.scopeOf(reference, project)
  return registry.list({ name }).filter((version) => projects.includes(version.project))
}

/** `project`: the caller's. @throws RankzeroError NO_SUCH_ARTIFACT, naming what is there; USAGE. */
export function versionOf(registry: Registry, reference: string, project?: string): Version {
  const found = registry.find(reference, project)
  if (found !== null) return found
  const all = versionsNamed(registry, reference.replace(/@sha256:.*/, ''), project)
  const everything = registry.list()
  const labelOf = labelerOf(everything)
  const names = [...new Set(everything.map(labelOf))]
  const name = all.every((one) => one.project === all[0]!.project) ? all.map(labelOf)[0] : all[0]!.name
  const remedy = all.length === 0 ? `available artifacts: ${names.slice(0, 8).join(', ') || 'none'}`
    : `${name} has versions ${all.slice(-8).map(({ version }) => version).join(', ')}; aliases: `
      + (all.flatMap(({ aliases }) => aliases).join(', ') || 'none')
  const what = `no artifact ${JSON.stringify(reference)} in ${registry.parent}`
  throw new RankzeroError('NO_SUCH_ARTIFACT', what, remedy)
}

/** As the audit names people. */
export function whoAmI(): string {
  try {
    return `${userInfo().username}@${hostName()}`
  } catch {
    return `user ${process.getuid?.() ?? '?'}@${hostName()}`
  }
}
