/**
 * Sends the calls without a step of a process and its children in the order of their times. Pure.
 *
 * The aggregator gives such calls steps as they arrive (aggregator/matching/core-shared-steps.ts), so a
 * parent's value after `join()` must not overtake those of its children. Batches are ordered whole, by their
 * last such call: merging single records would send a batch for each call of concurrent workers.
 */
import type { InstanceId, Origin } from '../record/index.ts'

interface Process {
  origin: Pick<Origin, 'instance' | 'parent' | 'shared'>
}

export const isChild = ({ origin }: Process): boolean => origin.shared === true && origin.parent !== undefined

/** Each has a process with its children, which come first: they win a tie, as a result precedes its use. */
export function processGroupsOf<One extends Process>(all: readonly One[]): One[][] {
  const groups = new Map<InstanceId | undefined, One[]>()
  for (const child of all.filter(isChild)) {
    const group = groups.get(child.origin.parent) ?? []
    groups.set(child.origin.parent, group)
    group.push(child)
  }
  for (const one of all) groups.get(one.origin.instance)?.push(one)
  return [...groups.values()].filter(({ length }) => length > 1)
}

/**
 * Those that must let another one of their group go first.
 *
 * @param timeOf When the last call without a step in its next batch was made; null if there is none.
 */
export function laterOf<One>(groups: readonly One[][], timeOf: (one: One) => number | null): Set<One> {
  const later = new Set<One>()
  for (const group of groups) {
    const timed = group.flatMap((one) => {
      const time = timeOf(one)
      return time === null ? [] : { one, time }
    })
    for (const { one } of timed.sort((a, b) => a.time - b.time).slice(1)) later.add(one)
  }
  return later
}
