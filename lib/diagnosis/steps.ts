import type { Launch } from './types.ts'

/**
 * Converts a probe's step, which counts from the start of its process, to the script's. The two differ after
 * a resume. Only ranks that log or have a trainer know by how much, and the lowest of them speaks for the
 * launch. Null if the launch has resumed and none knows.
 */
export function scriptStep({ processes }: Pick<Launch, 'processes'>, step: number): number | null {
  const offset = processes.find(({ counters }) => counters['stepOffset'] !== undefined)?.counters[
    'stepOffset'
  ]
  if (offset !== undefined) return step + offset
  return processes.some(({ counters }) => counters['resumed'] === 1) ? null : step
}

/** For the message of a finding. */
export const atStep = (step: number | null): string => (step === null ? '' : ` at step ${step}`)
