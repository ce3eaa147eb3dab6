/**
 * As PID 1 of a container, the supervisor inherits every orphaned process. Node only waits for the children
 * that it spawned, so the others would stay zombies until the container's PID limit is reached.
 */
import type { ChildProcess } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import { native } from '../base/native.ts'

/** Reaps orphans for the rest of this process's life. Call it before spawning any child. */
export function reapOrphans(): void {
  // Taking the exit status of a spawned child would hide that exit from Node.
  const spawned = new Set<ChildProcess>()
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess }
    spawned.add(child)
    child.once('exit', () => {
      spawned.delete(child)
      reap()
    })
  })

  // The kernel reports one zombie at a time. At a spawned one this stops, and its `exit` event continues.
  function reap(): void {
    for (let pid = native.exitedChild(); pid !== 0; pid = native.exitedChild()) {
      if ([...spawned].some((child) => child.pid === pid) || !native.reap(pid)) return
    }
  }
  process.on('SIGCHLD', reap)
  reap()
}
