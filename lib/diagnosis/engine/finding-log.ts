/** Decides which versions of the findings go into the ledger, and when. Pure. */
import type { Finding } from '../../record/diagnosis.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import type { FindingDraft } from '../types.ts'
import {
  FINDING_CHARS_MAX,
  FINDINGS_PER_KIND_MAX,
  PROMPT_UPDATES,
  UPDATE_PAUSE_MS,
  UPDATE_PAUSE_MS_MAX,
} from './limits.ts'

interface Entry {
  finding: Finding
  /** The JSON of the last draft, so that a repeated one is not redacted again. */
  draft: string
  /** The JSON of the last version that was handed out for storing. */
  stored: string
  updates: number
  nextUpdateAt: number
}

export class FindingLog {
  readonly #entries = new Map<string, Entry>()
  readonly #changed = new Set<Entry>()

  /** Takes over findings that are in the ledger already. */
  adopt(findings: readonly Finding[]): void {
    for (const finding of findings) {
      if (this.#entries.has(finding.id)) continue
      const stored = JSON.stringify(finding)
      this.#entries.set(finding.id, { finding, draft: '', stored, updates: 0, nextUpdateAt: 0 })
    }
  }

  list(): Finding[] {
    return [...this.#entries.values()].map(({ finding }) => finding)
  }

  /** False: the run has too many findings of this kind, so it is dropped. */
  raise(draft: FindingDraft, now: number): boolean {
    const json = JSON.stringify(draft)
    const known = this.#entries.get(draft.id)
    if (known?.draft === json) return true
    if (known === undefined && this.#count(draft.kind) >= FINDINGS_PER_KIND_MAX) return false
    const finding = { ...fitForStoring(json), at: known?.finding.at ?? now }
    const entry = known ?? { finding, draft: '', stored: '', updates: 0, nextUpdateAt: 0 }
    this.#entries.set(draft.id, Object.assign(entry, { finding, draft: json }))
    this.#changed.add(entry)
    return true
  }

  resolve(id: string, now: number): void {
    const entry = this.#entries.get(id)
    if (entry === undefined || entry.finding.resolvedAt !== undefined) return
    Object.assign(entry, { finding: { ...entry.finding, resolvedAt: now }, draft: '' })
    // Storing the end of a problem is never put off. Reopening it is, which bounds a flapping finding.
    if ((JSON.parse(entry.stored || '{}') as Partial<Finding>).resolvedAt === undefined)
      entry.nextUpdateAt = 0
    this.#changed.add(entry)
  }

  /** @param isUrgent Nothing may be put off, because the job is ending. */
  due(now: number, isUrgent: boolean): Finding[] {
    const due: Finding[] = []
    for (const entry of this.#changed) {
      if (now < entry.nextUpdateAt && !isUrgent) continue
      this.#changed.delete(entry)
      const json = JSON.stringify(entry.finding)
      if (json === entry.stored) continue
      entry.stored = json
      const late = ++entry.updates - PROMPT_UPDATES
      if (late >= 0) entry.nextUpdateAt = now + Math.min(UPDATE_PAUSE_MS_MAX, UPDATE_PAUSE_MS * 2 ** late)
      due.push(entry.finding)
    }
    return due
  }

  #count(kind: Finding['kind']): number {
    return this.list().filter((finding) => finding.kind === kind).length
  }
}

/** A copy of bounded size, without secrets: exception messages often quote URLs and tokens. */
function fitForStoring(json: string): FindingDraft {
  const draft = JSON.parse(json) as FindingDraft
  for (const field of ['message', 'title', 'traceback'] as const) {
    const text = draft[field]
    if (text !== undefined) draft[field] = withoutSecrets(text, [])
  }
  if (json.length <= FINDING_CHARS_MAX) return draft
  delete draft.stacks
  draft.message = draft.message.slice(0, FINDING_CHARS_MAX / 4)
  if (draft.traceback !== undefined) draft.traceback = draft.traceback.slice(-FINDING_CHARS_MAX / 2)
  return draft
}
