/** Entry point of `rankzero`: the logging API. See docs/reference/node-api.md. */
export { EXIT, ERRORS, RankzeroError, type ErrorCode } from './base/errors.ts'
export {
  currentRun, end, init, log, type Artifact, type ArtifactOptions, type AssetOptions, type AssetReference,
  type AssetSource, type AudioSource, type Canvas, type ImageSource, type InitOptions, type LogOptions,
  type Pixels, type Run, type Summary, type TableSource, type Values,
} from './logger/index.ts'
export type { Best, MergeMode, Reduce } from './record/index.ts'
export type {
  Bins, Classes, DefineOptions, Numbers, Scalar, StateDict, Tensor, ValuesOf,
} from './logger/index.ts'
