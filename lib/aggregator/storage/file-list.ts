import { printable } from '../../base/printable.ts'
import { plural } from '../../base/terminal.ts'
import type { Uploads } from '../../delivery/uploads.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { UPLOADS_NAMED_MAX } from '../limits.ts'

/**
 * Names the files that a backend lacks; '' if there are none.
 *
 * @param unnumbered The names of further versions, which have no number yet.
 */
export function fileList(
  uploads: Uploads,
  status: () => RunStatus,
  unnumbered: readonly string[] = [],
): string {
  const versions = [
    ...uploads.backlog().map(({ name, version }) => `${name}:${version}`),
    ...unnumbered.map((name) => `a new version of ${name}`),
  ]
  const assets = uploads.pendingAssets
  const newest = assets > 0 ? (status().assets?.newest ?? []).slice(-assets).map(({ name }) => name) : []
  const names = [...versions, ...newest].slice(0, UPLOADS_NAMED_MAX)
  const more = versions.length + assets - names.length
  return printable(names.join(', ') + (more > 0 ? ` and ${plural(more, 'other file')}` : ''))
}
