/** What an import could not read, and what it left out. Pure. */
import { IMPORT_EXAMPLE_CHARS_MAX, IMPORT_EXAMPLES_MAX, IMPORT_LISTED_MAX } from './limits.ts'

export interface Skipped {
  /** A plural noun, such as `graphs`. */
  what: string
  count: number
  /** The first few names. */
  examples: string[]
}

export class Report {
  readonly #warnings = new Set<string>()
  readonly #skipped = new Map<string, Skipped>()
  #unlisted = 0

  get warnings(): string[] {
    return [...this.#warnings, ...(this.#unlisted > 0 ? [`${this.#unlisted} more warnings`] : [])]
  }

  get skipped(): Skipped[] {
    return [...this.#skipped.values()]
  }

  warn(text: string): void {
    if (this.#warnings.size < IMPORT_LISTED_MAX) this.#warnings.add(text)
    else this.#unlisted++
  }

  skip(kind: string, name = ''): void {
    const what = this.#skipped.has(kind) || this.#skipped.size < IMPORT_LISTED_MAX ? kind : 'other records'
    const skipped = this.#skipped.get(what) ?? { what, count: 0, examples: [] }
    this.#skipped.set(what, skipped)
    skipped.count++
    const { examples } = skipped
    if (name === '' || examples.length === IMPORT_EXAMPLES_MAX) return
    const example = name.slice(0, IMPORT_EXAMPLE_CHARS_MAX)
    if (!examples.includes(example)) examples.push(example)
  }
}

export const skippedText = ({ what, count, examples }: Skipped): string =>
  `${what}: ${count}${examples.length > 0 ? ` (${examples.join(', ')})` : ''}`
