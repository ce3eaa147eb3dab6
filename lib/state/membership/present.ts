/**
 * Which members are of the present life of a run that was taken up again, and whether it has begun. Pure.
 *
 * In: `term`, `session` and `joined` notes in ledger order. Out: the place of its first member, and who is
 * still to come. A life that no supervisor began (an aggregator that came too late, `sync`) is none of its
 * own.
 */
export class Present {
  /** Place of its first member. */
  first = 0
  /** A supervisor opened it and has not joined yet: also when our predecessor was killed meanwhile. */
  awaitsSupervisor = false
  /** Null: the run has ended, and nobody has come since. */
  private firstSince: number | null = 0

  opened({ supervised }: { supervised?: boolean }): void {
    this.awaitsSupervisor ||= supervised === true
  }

  ended(): void {
    this.firstSince = null
  }

  joined(role: string, place: number): void {
    if (role !== 'agent') this.firstSince ??= place
    if (role !== 'supervisor') return
    this.first = this.firstSince ?? place
    this.awaitsSupervisor = false
  }
}
