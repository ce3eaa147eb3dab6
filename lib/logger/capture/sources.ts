/** The source files that this thread has loaded, for the run's provenance (lib/agent/provenance). */
import { isAbsolute } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ownFile } from '../../base/package.ts'

/** In one record. */
export const SOURCES_MAX = 200

/** Node lists its ES modules only to a debugger. It is attached for this call alone, while no script runs. */
function loadedScripts(): string[] {
  const session = new (process.getBuiltinModule('node:inspector').Session)()
  const urls: string[] = []
  session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url))
  session.connect()
  try {
    session.post('Debugger.enable')
    return urls
  } finally {
    session.disconnect()
  }
}

/** Absolute paths, without installed packages. Never throws. */
export function loadedSources(): string[] {
  try {
    const paths = loadedScripts().map((url) => (url.startsWith('file:') ? fileURLToPath(url) : url))
    const ours = ['dist', 'lib'].map((name) => `${ownFile(name)}/`)
    const isSource = (path: string): boolean =>
      isAbsolute(path) &&
      !/\/node_modules\/|\/\[\w+\d*\]$/.test(path) &&
      !ours.some((one) => path.startsWith(one))
    return [...new Set(paths.filter(isSource))].sort()
  } catch {
    // This Node has no inspector. The script itself is still known.
    return []
  }
}

/** Those that are not `known`, in one list per record. */
export function laterSources(known: readonly string[]): string[][] {
  const fresh = loadedSources().filter((path) => !known.includes(path))
  return Array.from({ length: Math.ceil(fresh.length / SOURCES_MAX) }, (_, at) =>
    fresh.slice(at * SOURCES_MAX, (at + 1) * SOURCES_MAX),
  )
}
