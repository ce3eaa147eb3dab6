/**
 * Room logger: what a worker holds. See recorder.ts for log(), worker-run.ts for life and end, init.ts for
 * the start. Facts about the process are gathered here (facts.ts), since the room rank is pure.
 */
export { readFacts } from './facts.ts'
export { end, log } from './current.ts'
export { currentRun, init } from './init.ts'
export type {
  Artifact, ArtifactOptions, AssetOptions, AssetReference, AssetSource, AudioSource, Canvas, ImageSource,
  InitOptions, LogOptions, Pixels, Run, TableSource, Values,
} from './types.ts'
export type { Summary } from './summary.ts'
export type { Bins, Classes, Numbers, Scalar, Tensor, ValuesOf } from './types.ts'
export type { DefineOptions, StateDict } from './types.ts'
