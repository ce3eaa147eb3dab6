/**
 * Corrects the runs that an exit hook has ended without knowing the exit status. Such a process exits only
 * after its run has ended, so its status follows in a journal of its own, as a child's late values would.
 */
import { closeSync } from 'node:fs'
import { wallMs } from '../base/clock.ts'
import { isRunning } from '../base/platform.ts'
import { createJournal, newInstanceId } from '../journal/index.ts'
import { CHILD_RING_BYTES } from '../journal/limits.ts'
import { Kind, type Origin } from '../record/index.ts'
import { fromPidfd, fromZombie } from './deaths.ts'
import { DEATH_INFO_WAIT_MS } from './limits.ts'

/** PID 1 exits so after SIGTERM. Like a signal, it may have cut short only the wait for delivery. */
const TERMINATED = 143

interface Watched {
  origin: Origin
  pidfd: number
  goneAt?: number
}

export class LateExits {
  readonly #watched = new Set<Watched>()
  readonly #env: NodeJS.ProcessEnv

  constructor(env: NodeJS.ProcessEnv) {
    this.#env = env
  }

  get count(): number {
    return this.#watched.size
  }

  /** @param pidfd It is closed here. */
  watch(origin: Origin, pidfd: number): void {
    if (pidfd >= 0) this.#watched.add({ origin, pidfd })
  }

  /** Returns whether it has written a journal. @throws RankzeroError JOURNAL. */
  tick(now: number): boolean {
    let hasWritten = false
    for (const one of this.#watched) {
      const { origin, pidfd } = one
      if (isRunning(origin.pid, origin.procStart)) continue
      const left = fromPidfd(pidfd) ?? fromZombie(origin)
      if (left === null && now - (one.goneAt ??= now) < DEATH_INFO_WAIT_MS) continue
      this.#watched.delete(one)
      closeSync(pidfd)
      if (!left?.exit || left.exit === TERMINATED) continue
      this.#report(origin, left.exit)
      hasWritten = true
    }
    return hasWritten
  }

  close(): void {
    for (const { pidfd } of this.#watched) closeSync(pidfd)
    this.#watched.clear()
  }

  #report(owner: Origin, exit: number): void {
    const [{ rank, pid }, now] = [owner, wallMs()]
    const child = { instance: newInstanceId(), parent: owner.instance, startedAt: now }
    const journal = createJournal({
      origin: { ...owner, ...child, shared: true, standby: true },
      env: this.#env,
      overflowCap: 0,
      localWorldSize: 1,
      ringBytes: CHILD_RING_BYTES,
    })
    journal.payload(Kind.event, { type: 'worker-exit', rank, pid, exit, signal: null, stopped: false }, now)
    journal.payload(Kind.end, { exit, logged: 0, refused: 0 }, now)
    journal.close()
  }
}
