/**
 * Resolves references in a store that several projects share.
 *
 * `latest` and aliases belong to one project. Version numbers are unique per name across the whole store, so
 * `ckpt:3` identifies the same version for every caller, also after a second project has logged `ckpt`.
 * A run that has logged a name has its own `latest`, so that it never resumes from another run's checkpoint.
 */
import { RankzeroError } from '../base/errors.ts'
import { LATEST, parseReference, whyNoName } from './core-names.ts'

/** The queries that a local registry, a bucket and the dashboard each answer from their own data. */
export interface Lookup<Found> {
  /** The projects that have a version of this name. */
  projectsOf(name: string): readonly string[]
  /** `which`: a version number, `latest` or an alias. */
  find(project: string, name: string, which: number | string): Found | null
}

interface Named { name: string; project: string }

/** Equal for the versions that share `latest`, aliases and retention. */
export const collectionOf = ({ name, project }: Named): string => `${name}:${project}`

/** Returns a function that labels an item with its name, or `project/name` if projects share the name. */
export function labelerOf(items: Iterable<Named>): (item: Named) => string {
  const [first, shared] = [new Map<string, string>(), new Set<string>()]
  for (const { name, project } of items) {
    if (!first.has(name)) first.set(name, project)
    else if (first.get(name) !== project) shared.add(name)
  }
  return (item) => shared.has(item.name) ? `${item.project}/${item.name}` : item.name
}

/** A lookup over versions in memory, oldest first. `matches` decides on `latest` and aliases. */
export function lookupIn<Item extends Named & { version: number }>(
  items: readonly Item[], matches: (item: Item, alias: string) => boolean,
): Lookup<Item> {
  return {
    projectsOf: (name) => [...new Set(items.filter((one) => one.name === name).map((one) => one.project))],
    find: (project, name, which) => items.findLast((item) => item.name === name && item.project === project
      && (typeof which === 'number' ? item.version === which : matches(item, which))) ?? null,
  }
}

export interface Scope {
  name: string
  which: number | string
  /** The projects to search. Empty if none of them has the name. */
  projects: readonly string[]
  /** If the caller's project lacks the name, those that have it. */
  others?: readonly string[]
}

/**
 * Splits `[PROJECT/]NAME[:WHICH]`. Names may contain `/` too, and an existing name takes precedence.
 * `caller`: the caller's project, if it has one. @throws RankzeroError USAGE for a malformed reference.
 */
export function scopeOf(reference: string, lookup: Lookup<unknown>, caller?: string): Scope {
  const starts = [0, ...Array.from(reference.matchAll(/\//g), ({ index }) => index + 1)]
  for (const start of starts) {
    const rest = reference.slice(start)
    const [name = ''] = rest.split(':')
    const projects = whyNoName(name) === null ? lookup.projectsOf(name) : []
    const named = reference.slice(0, start - 1)
    if (start === 0 ? projects.length === 0 : !projects.includes(named)) continue
    const { which } = parseReference(rest)
    if (start > 0) return { name, which, projects: [named] }
    if (caller === undefined || typeof which === 'number') return { name, which, projects }
    if (projects.includes(caller)) return { name, which, projects: [caller] }
    return { name, which, projects: [], others: projects }
  }
  return { ...parseReference(reference), projects: [] }
}

/**
 * Null if there is no such version.
 * @param own Only the complete versions that the calling run has logged. Removed ones count in `projectsOf`.
 * @throws RankzeroError USAGE if it is malformed or ambiguous, or only other projects have the name.
 */
export function resolveReference<Found>(
  reference: string,
  lookup: Lookup<Found>,
  caller?: string,
  own?: Lookup<Found>,
): Found | null {
  const { name, which, projects, others } = scopeOf(reference, lookup, caller)
  if (others !== undefined) {
    const choices = others.toSorted().map((project) => `${project}/${reference}`).join(' or ')
    throw new RankzeroError('USAGE', `the project ${caller} has no artifact ${JSON.stringify(name)}; `
      + `to read that of another project, use ${choices}`, 'include the project in the reference')
  }
  const lookupFor = (project: string): Lookup<Found> =>
    which === LATEST && own?.projectsOf(name).includes(project) ? own : lookup
  const matches = projects
    .toSorted()
    .map((project) => ({ project, found: lookupFor(project).find(project, name, which) }))
    .filter(({ found }) => found !== null)
  if (matches.length <= 1) return matches[0]?.found ?? null
  const choices = matches.map(({ project }) => `${project}/${reference}`).join(' or ')
  throw new RankzeroError('USAGE',
    `the artifact ${JSON.stringify(reference)} is ambiguous (several projects have it): use ${choices}`,
    'include the project in the reference, or set --project or RANKZERO_PROJECT')
}
