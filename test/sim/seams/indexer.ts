/**
 * lib/indexer/schedule.ts in the simulator. The indexer loads modules and starts threads in real time, which
 * would make a seed's result vary. test/indexer covers it, and verdict.ts checks snapshots.
 */
export class IndexSchedule {
  appended(): void {}

  tick(): null {
    return null
  }

  async stop(): Promise<void> {}

  async finish(): Promise<void> {}

  async describe(): Promise<void> {}

  async releaseSpace(): Promise<void> {}
}
