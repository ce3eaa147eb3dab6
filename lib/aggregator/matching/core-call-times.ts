/** When a process made its latest calls of each kind, and those around its first longer call. Pure. */
import type { CallKind, CallLog } from '../../state/calls/call-logs.ts'
import { variantsOf } from './core-pairs.ts'

/** By the process's own clock, in ms. NaN if there was no such call. */
export interface Latest {
  before: number
  last: number
}

/** The first call of a kind, and the calls with fewer names before and after it. */
export interface Around extends Latest {
  at: number
  next: number
}

export class CallTimes {
  readonly #kinds = new Map<CallKind, Latest & { awaitedBy: Around[] }>()
  readonly #firsts = new Map<CallKind, Around>()

  add(kind: CallKind, log: CallLog, time: number): void {
    const known = this.#kinds.get(kind)
    if (known !== undefined) {
      known.before = known.last
      known.last = time
      if (known.awaitedBy.length > 0) for (const around of known.awaitedBy.splice(0)) around.next = time
      return
    }
    const usual = this.#kinds.get(variantsOf(kind, log)[0])
    this.#kinds.set(kind, { before: NaN, last: time, awaitedBy: [] })
    if (usual === undefined) return
    const around = { before: usual.before, last: usual.last, at: time, next: NaN }
    usual.awaitedBy.push(around)
    this.#firsts.set(kind, around)
  }

  latest(kind: CallKind): Latest | undefined {
    return this.#kinds.get(kind)
  }

  aroundFirst(kind: CallKind): Around | undefined {
    return this.#firsts.get(kind)
  }
}
