/** Counts the records of each process and layout, which tells a reader how much memory it will need. Pure. */
import type { Members } from '../state/members.ts'
import type { Member, Shape } from '../state/model.ts'
import type { Batch } from '../state/types.ts'
import type { RecordCounts } from './core-records.ts'

type Count = [instance: string, layout: number, records: number]

export class LayoutCounts {
  readonly #counts = new Map<string, Map<number, number>>()

  constructor(counts: readonly Count[] = []) {
    for (const count of counts) this.#add(...count)
  }

  add(instance: string, { groups }: Batch): void {
    for (const { layout, count } of groups) this.#add(instance, layout, count)
  }

  list(): Count[] {
    return [...this.#counts].flatMap(([instance, layouts]) =>
      [...layouts].map(([layout, records]): Count => [instance, layout, records]),
    )
  }

  byShape(members: Members): { records: RecordCounts; totals: Map<Shape, number> } {
    const records = new Map<Shape, Map<Member, number>>()
    const totals = new Map<Shape, number>()
    for (const [instance, layout, count] of this.list()) {
      const member = members.get(instance)
      const shape = member?.layouts.get(layout)?.shape
      if (member === undefined || shape === undefined) continue
      const counts = records.get(shape) ?? new Map<Member, number>()
      records.set(shape, counts.set(member, (counts.get(member) ?? 0) + count))
      totals.set(shape, (totals.get(shape) ?? 0) + count)
    }
    return { records, totals }
  }

  #add(instance: string, layout: number, records: number): void {
    let layouts = this.#counts.get(instance)
    if (layouts === undefined) this.#counts.set(instance, (layouts = new Map<number, number>()))
    layouts.set(layout, (layouts.get(layout) ?? 0) + records)
  }
}
