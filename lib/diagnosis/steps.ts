import type { Launch } from './types.ts'

/**
 * Converts a probe's step, which counts from the start of its process, to the script's. The two differ after
 * a resume. Only ranks that log know by how much, and the lowest of them speaks for the launch.
 */
export function scriptStep({ processes }: Pick<Launch, 'processes'>, step: number): number {
  const logging = processes.find(({ counters }) => counters['stepOffset'] !== undefined)
  return step + (logging?.counters['stepOffset'] ?? 0)
}
