/** The parameters, code and model graph of a run as `comet_ml` would have sent them. Pure. */
import { cometPointsOf, fieldsOf, inContext, labelOf, type Fields } from '../../record/comet-labels.ts'
import type { LabelledParam, RunExtras } from '../../record/value-labels.ts'
import type { Member } from '../model.ts'
import type { Notes } from '../types.ts'
import { CometWriters } from './comet-writers.ts'
import { Params } from './params.ts'

export class CometView implements RunExtras {
  /** Values of the series that only Comet has. They stay in the ledger. */
  pointCount = 0
  hasNestedParams = false
  graph: string | null = null
  readonly code = new Map<string, string | null>()
  readonly replaced = new Set<string>()
  readonly writers = new CometWriters()
  /** Both by `keyOf`. */
  private readonly explicit = new Params()
  private readonly automatic = new Params()

  takeFacts(member: Member, body: Fields, at: number): void {
    if (this.writers.take(member, body, at)) this.use(member, body)
  }

  chooseWriter(members: { get(instance: string): Member | undefined }, note: Notes['comet-writer']): void {
    const member = members.get(note.instance)
    if (member === undefined) return
    const held = this.writers.apply(member, note.isWriter)
    this.pointCount += held?.pointCount ?? 0
    for (const body of held?.facts ?? []) this.use(member, body)
  }

  private use(member: Member, body: Fields): void {
    const { cometParams, cometGraph, cometCode } = body
    this.pointCount += cometPointsOf(body).length
    const { params, command } = fieldsOf(cometParams)
    const words = Array.isArray(command) ? command : []
    const { context } = labelOf(cometParams)
    const numbered = words.map((word, i): [string, unknown] => [`run_arg_${i}`, word])
    for (const [name, value] of [...Object.entries(fieldsOf(params)), ...numbered]) {
      this.automatic.set(member, { [keyOf(context, name)]: value })
    }
    const { text } = fieldsOf(cometGraph)
    if (cometGraph !== undefined) this.graph = typeof text === 'string' ? text : null
    const { name, source } = fieldsOf(cometCode)
    if (typeof name === 'string') this.code.set(name, typeof source === 'string' ? source : null)
  }

  /** `comet.whole` lists the parameters that `comet_ml` does not split into their fields. */
  takeParams(member: Member, { params, comet }: Fields): void {
    if (comet === undefined) return
    const { context } = labelOf(comet)
    const { whole } = fieldsOf(comet)
    const paths = new Set(Array.isArray(whole) ? whole : [])
    const prefix = inContext('', context)
    for (const [key, value] of Object.entries(fieldsOf(params))) {
      this.replaced.add(key)
      for (const [path, leaf] of leavesOf(key, value, paths)) {
        this.hasNestedParams ||= path !== key
        this.explicit.set(member, { [keyOf(context, path.slice(prefix.length))]: leaf })
      }
    }
  }

  params(): LabelledParam[] {
    return [...this.automatic.view(), ...this.explicit.view()].map(({ key, value }) => {
      const [context, name] = JSON.parse(key) as [string | null, string]
      return { name, context, value }
    })
  }
}

const keyOf = (context: string | undefined, name: string): string => JSON.stringify([context, name])

function* leavesOf(path: string, value: unknown, whole: ReadonlySet<unknown>): Iterable<[string, unknown]> {
  const fields = whole.has(path) ? [] : Object.entries(fieldsOf(value))
  if (fields.length === 0) yield [path, value]
  for (const [name, field] of fields) yield* leavesOf(`${path}|${name}`, field, whole)
}
