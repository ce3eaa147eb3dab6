/**
 * The user's home directory, and where locks go when no directory is named for them.
 *
 * Invariant: what is not in the home directory is named by the user id alone. A daemon may have another
 * environment than who started it (TMPDIR, XDG_RUNTIME_DIR), and must come to the same place.
 */
import { homedir, userInfo } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { SHARED_MEMORY } from './platform.ts'

/** Null: no variable and no entry of the system names one, as in a container with a foreign user id. */
export function homeDirectory(): string | null {
  try {
    const home = homedir()
    return isAbsolute(home) ? home : null
  } catch {
    return null
  }
}

/** The number stands in for a name that the system does not know. */
export function currentUser(): { uid: number; username: string } {
  const uid = process.getuid?.() ?? 0
  try {
    return { uid, username: userInfo().username }
  } catch {
    return { uid, username: String(uid) }
  }
}

/**
 * Best first: nodes often share the home directory, and then its locks hold for all of them. /tmp before
 * /dev/shm, which is emptied when the user's last login session ends.
 */
export function usualLockDirs(): string[] {
  const home = homeDirectory()
  const own = `rankzero-locks-${process.getuid?.() ?? 0}`
  const shared = home === null ? [] : [join(home, '.rankzero', 'locks')]
  return [...shared, ...new Set([join('/tmp', own), join(SHARED_MEMORY, own)])]
}

/** Expands `~/`, which a shell leaves alone in quotes and after `--option=`. */
export function withHome(path: string): string {
  const home = /^~(\/|$)/.test(path) ? homeDirectory() : null
  return home === null ? path : home + path.slice(1)
}
