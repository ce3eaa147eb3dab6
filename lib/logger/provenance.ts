import { findSetting } from '../config/find.ts'
import type { Runtime } from '../record/provenance.ts'

/**
 * What only the trainer knows of what made it; null where the setting says so. It costs some microseconds:
 * the agent of the node finds out the rest (lib/agent/provenance/provenance.ts), once for all its ranks.
 */
export function runtimeOf(env: NodeJS.ProcessEnv): Runtime | null {
  if (!findSetting('provenance', { env, onInvalid: () => {} }).value) return null
  try {
    return { node: process.versions.node, directory: process.cwd() }
  } catch {
    // Its directory was removed, and the program goes on without.
    return { node: process.versions.node }
  }
}
