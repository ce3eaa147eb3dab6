/**
 * npm keeps what scripts of packages print to itself, unless they fail. A user must see these messages,
 * so this writes where npm itself writes.
 */
import { closeSync, fstatSync, openSync, readFileSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'

/** They name themselves so. */
const INSTALLER = /^(npm|pnpm|yarn|bun)\b/
/** What they run scripts with. */
const SHELL = /^[^\0]*sh\0-c\0/

const parentOf = (pid) => Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1])

/** The installer that a person started: it may have started others, down to the one above us. */
function installer() {
  let found = null
  try {
    for (let pid = process.ppid; pid > 1; pid = parentOf(pid)) {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
      if (INSTALLER.test(command)) found = pid
      else if (!SHELL.test(command)) break
    }
  } catch {
    // Not Linux, or not ours to look at: what was found so far will do.
  }
  return found
}

/** A terminal or a pipe. In a file, npm's next line would be written over ours. */
function writeTo(pid, line) {
  const fd = openSync(`/proc/${pid}/fd/2`, 'a')
  try {
    if (fstatSync(fd).isFile()) return false
    // npm's progress is where the cursor is.
    writeSync(fd, isatty(fd) ? `\r\u001b[K${line}` : line)
    return true
  } finally {
    closeSync(fd)
  }
}

/** `text` for people, on stderr of the installer, else on our own. */
export function tell(text) {
  const line = `rankzero: ${text}\n`
  const pid = installer()
  try {
    if (pid !== null && writeTo(pid, line)) return
  } catch {
    // It has no stderr that others can open.
  }
  process.stderr.write(line)
}
