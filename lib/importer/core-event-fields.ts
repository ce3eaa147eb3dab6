/** Field numbers of event files (tensorboard/compat/proto: event.proto and summary.proto). */

export const EVENT = { wallTime: 1, step: 2, summary: 5, sessionLog: 7 } as const
export const SUMMARY_VALUE = 1
export const VALUE = { tag: 1, simple: 2, image: 4, histogram: 5, audio: 6, tensor: 8, metadata: 9 } as const
