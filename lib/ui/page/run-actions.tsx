/** The menu that renames, tags, annotates, archives and deletes a run. */
import type { JSX } from 'preact'
import type { RunLine } from '../types.ts'

export function RunActions(_: { run: RunLine }): JSX.Element | null {
  return null
}
