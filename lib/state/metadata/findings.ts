import type { Finding } from '../../record/diagnosis.ts'

/** The `finding` and `totals` notes of a ledger. A later note replaces the one with its ID or name. Pure. */
export class Findings {
  private readonly byId = new Map<string, Finding>()
  /** By the name of the detector that stored them. */
  readonly totals = new Map<string, unknown>()

  take(finding: Finding): void {
    this.byId.set(finding.id, finding)
  }

  /** In the order in which they were first raised. */
  list(): Finding[] {
    return [...this.byId.values()]
  }
}
