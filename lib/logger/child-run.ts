/**
 * The parent's run as a child process or a thread sees it, or a run that may never be: opened by its first
 * record. A child that only imports the program again costs nothing and opens nothing.
 */
import type { Owner } from '../rank/index.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { assignable } from './summary.ts'
import type { Run } from './types.ts'

export class ChildRun implements Run {
  readonly rank: number
  readonly worldSize: number
  readonly localRank: number
  readonly node: string
  readonly role: string
  readonly key: string | null
  readonly resumed: boolean
  readonly lastStep: number | null
  readonly config: Run['config']
  readonly log: Run['log'] = (...args) => this.#opened().log(...args)
  readonly params: Run['params'] = (...args) => this.#opened().params(...args)
  readonly text: Run['text'] = (...args) => this.#opened().text(...args)
  readonly alert: Run['alert'] = (...args) => this.#opened().alert(...args)
  readonly asset: Run['asset'] = (...args) => this.#opened().asset(...args)
  readonly artifact: Run['artifact'] = (...args) => this.#opened().artifact(...args)
  readonly use: Run['use'] = (...args) => this.#opened().use(...args)
  readonly image: Run['image'] = (...args) => this.#opened().image(...args)
  readonly figure: Run['figure'] = (...args) => this.#opened().figure(...args)
  readonly audio: Run['audio'] = (...args) => this.#opened().audio(...args)
  readonly video: Run['video'] = (...args) => this.#opened().video(...args)
  readonly table: Run['table'] = (...args) => this.#opened().table(...args)
  readonly histogram: Run['histogram'] = (...args) => this.#opened().histogram(...args)
  readonly confusion: Run['confusion'] = (...args) => this.#opened().confusion(...args)
  readonly html: Run['html'] = (...args) => this.#opened().html(...args)
  readonly other: Run['other'] = (...args) => this.#opened().other(...args)
  readonly tags: Run['tags'] = (...args) => this.#opened().tags(...args)
  readonly name: Run['name'] = (...args) => this.#opened().name(...args)
  readonly define: Run['define'] = (...args) => this.#opened().define(...args)
  readonly resume: Run['resume'] = (...args) => this.#opened().resume(...args)
  readonly stateDict: Run['stateDict'] = () => this.#opened().stateDict()
  readonly loadStateDict: Run['loadStateDict'] = (state) => this.#opened().loadStateDict(state)
  readonly waitForId: Run['waitForId'] = () => this.#opened().waitForId()
  readonly shouldStop: Run['shouldStop'] = (agree) => this.#opened().shouldStop(agree)
  readonly end: Run['end']
  readonly finish: Run['finish'] = () => this.end()
  readonly #begin: () => Run
  #target: Run | null = null

  /** `begin` opens the run that takes the records; it is called once at most. */
  constructor(
    who: Pick<Owner, 'rank' | 'worldSize' | 'localRank' | 'role' | 'lastStep' | 'key'> & { node: string },
    config: Run['config'], begin: () => Run, onEnd: () => void,
  ) {
    this.config = config
    this.rank = who.rank
    this.worldSize = who.worldSize
    this.localRank = who.localRank
    this.node = who.node
    this.role = who.role ?? DEFAULT_ROLE
    this.key = who.key ?? null
    this.resumed = who.lastStep !== undefined
    this.lastStep = who.lastStep ?? null
    this.#begin = begin
    this.end = async () => {
      onEnd()
      await this.#target?.end()
    }
  }

  get id(): string | null {
    return this.#target?.id ?? null
  }

  get dir(): string | null {
    return this.#target?.dir ?? null
  }

  get summary(): Run['summary'] {
    return this.#target?.summary ?? assignable({ best: {} }, (key, value) => {
      this.#opened().summary[key] = value
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end()
  }

  #opened(): Run {
    return this.#target ??= this.#begin()
  }
}
