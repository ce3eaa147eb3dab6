/** Groups ranks by role, host or mesh dimension, for the heatmap and the phase times. Pure. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { RunStatus } from '../../record/run-status.ts'

/** Where a rank runs. */
export interface RankPlace {
  role: string
  rank: number
  host: string
  mesh?: Record<string, number> | undefined
}

export interface RankGroup<One> {
  label: string
  members: One[]
}

type Status = Pick<RunStatus, 'members' | 'phases'>

const MESH = 'mesh:'
const { compare } = new Intl.Collator('en', { numeric: true })

/** Looks up a rank by its latest attempt. */
export function placesOf({ members }: Status): (role: string, rank: number) => RankPlace {
  const ordered = members.toSorted((a, b) => a.attempt - b.attempt)
  const latest = new Map(ordered.map((one) => [`${one.rank} ${one.role ?? DEFAULT_ROLE}`, one]))
  return (role, rank) => {
    const member = latest.get(`${rank} ${role}`)
    return { role, rank, host: member?.host ?? 'unknown host', mesh: member?.mesh }
  }
}

/** What the ranks of a run can be grouped by. */
export function groupingsOf({ members, phases = [] }: Status): { key: string; label: string }[] {
  const roles = new Set([...members, ...phases].map(({ role }) => role))
  const dimensions = new Set(members.flatMap(({ mesh = {} }) => Object.keys(mesh)))
  return [
    ...(roles.size > 1 ? [{ key: 'role', label: 'Role' }] : []),
    { key: 'host', label: 'Host' },
    ...[...dimensions].map((name) => ({ key: `${MESH}${name}`, label: `Mesh: ${name}` })),
  ]
}

function labelOf({ role, host, mesh = {} }: RankPlace, key: string): string {
  if (key === 'role') return role
  if (key === 'host') return host
  const name = key.slice(MESH.length)
  return Object.hasOwn(mesh, name) ? `${name}=${mesh[name]}` : `no ${name}`
}

/** Groups are in natural order of their labels, so `node2` precedes `node10`. Members keep their order. */
export function groupRanks<One extends RankPlace>(ranks: readonly One[], key: string): RankGroup<One>[] {
  const groups = new Map<string, One[]>()
  for (const one of ranks) {
    const label = labelOf(one, key)
    if (!groups.has(label)) groups.set(label, [])
    groups.get(label)!.push(one)
  }
  return [...groups]
    .map(([label, members]) => ({ label, members }))
    .toSorted((a, b) => compare(a.label, b.label))
}
