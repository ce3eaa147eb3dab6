/** lib/artifact/registry.ts: no rank of the simulator logs an artifact. */
export function openRegistry(): never {
  throw new Error('the simulator has no registry')
}

export const hasRegistry = (): boolean => false
