/** The public types of a run. */
/// <reference lib="esnext.disposable" preserve="true" />
import type { Best, MergeMode, Reduce } from '../record/index.ts'
import type { Summary } from './summary.ts'

/** A tensor of TensorFlow.js. Its values are read at once, so it can be disposed after the call. */
export interface Tensor {
  /** Size of each dimension. */
  readonly shape: readonly number[]
  /** Returns the values in row-major order. */
  dataSync(): ArrayLike<unknown>
  /** Returns the values as nested arrays. */
  arraySync(): unknown
}

/**
 * The value of a metric. Booleans are logged as 0 and 1, and a BigInt as the nearest number. A typed array or
 * tensor must have one element.
 */
export type Scalar = number | bigint | boolean | (ArrayBufferView & ArrayLike<number | bigint>) | Tensor

/**
 * Metric values by name. Nested objects and maps produce names such as `outer/inner`. A key whose value is
 * `undefined` is omitted. Any other value is skipped and counted, with one warning.
 */
export type Values =
  { readonly [name: string]: Scalar | Values | undefined | ReadonlyMap<string, Scalar | Values | undefined> }

/**
 * An interface, class or `Map` whose values are all metrics. Of a class instance, the own enumerable fields
 * are logged, and not its getters.
 */
export type ValuesOf<T> =
  T extends Scalar | Iterable<unknown> | Date | PromiseLike<unknown> | Function
    ? T extends ReadonlyMap<string, infer Item> ? ReadonlyMap<string, Field<Item>> : never
    : T extends object ? { readonly [K in keyof T]: IsMethod<T, K> extends true ? T[K] : Field<T[K]> } : never

type Field<T> = T extends Scalar | undefined ? T : ValuesOf<T>

/** Only object literals have an implicit index signature, and a function in one is a mistake. */
type IsMethod<T, K extends keyof T> =
  T extends Record<string, unknown> ? false : T[K] extends Function ? true : false

/** One moment of a run, from `stateDict()`. The string is opaque. */
export interface StateDict {
  /** Names the moment. */
  rankzero: string
}

/** Options of `log()`, which takes a `number` or a `bigint` for `Count`. */
export interface LogOptions<Count = any> {
  /**
   * Training step, an integer from 0 to 2^53-1. A call with an invalid step is dropped. Defaults to the step
   * of the previous call, or the next step if one of these metrics already has a value there. The first step
   * is 0, the step after `lastStep`, or the step passed to `resume()`. With several ranks, a call without a
   * step is stored at the step of the same call on the lowest rank that makes it.
   */
  step?: Count
  /**
   * Weight of these values in the mean across ranks, such as the batch size. With 0, the mean excludes
   * them. Defaults to 1, which is also used if the weight is negative or not finite.
   */
  weight?: Count
}

/**
 * Options of `init()`. Under `rankzero run`, flags and environment variables override `project`, `name`,
 * `key`, `group` and `notes`.
 */
export interface InitOptions<Config extends object = Readonly<Record<string, unknown>>> {
  /** Project of the run. Defaults to `RANKZERO_PROJECT`, or `default`. */
  project?: string
  /** Display name of the run. Defaults to `RANKZERO_NAME`, or the run ID. */
  name?: string
  /**
   * Run key, which only one run in a project can hold at a time. Defaults to `RANKZERO_KEY`, or a generated
   * key.
   */
  key?: string
  /** Hyperparameters, as JSON-serializable values. `run.config` has the same type. */
  config?: Config
  /** Tags of the run. Add more with `run.tags()`. */
  tags?: readonly string[]
  /** Group that the run belongs to, such as a sweep. */
  group?: string
  /** Free-text description of the run. */
  notes?: string
  /** Directory or `s3://BUCKET/PREFIX` of the runs. Defaults to `RANKZERO_DIR`, or `./rankzero`. */
  dir?: string
  /**
   * Whether to record stdout and stderr as text, which trackers also receive. By default, they are recorded
   * under `rankzero run`, only for the console and the Logs tab.
   */
  capture?: boolean
  /**
   * Rank within the role, from 0 to `worldSize - 1`. Detected from the launcher by default; `rankzero doctor`
   * shows the result. With `'auto'`, the process joins a pool of workers that come and go.
   */
  rank?: number | 'auto'
  /** Number of ranks in the role, at most 2^20. Detected from the launcher by default. */
  worldSize?: number
  /** Rank within this node. Detected from the launcher by default. */
  localRank?: number
  /**
   * Group of processes that this one belongs to, such as `rollout` or `eval`. Each role has its own ranks,
   * world size and steps. Defaults to `RANKZERO_ROLE`, the parent's role, or `default`.
   */
  role?: string
  /**
   * What to do if a run with this `key` exists: `allow` continues it or creates it, `must` continues it or
   * throws, and `never` throws if it exists. Defaults to `RANKZERO_RESUME`.
   */
  resume?: 'allow' | 'must' | 'never'
  /** The history to start with: a state from `stateDict()`, or the ID, key or name of a run. */
  forkFrom?: string | StateDict
  /** First step that is not copied from the run that `forkFrom` names. Omit it with a state. */
  forkStep?: number
  /**
   * Sizes of the parallelism dimensions, outermost first, such as `{ pp: 2, dp: 2, tp: 2 }`. Their product
   * must equal the world size. Enables `define(metric, { over })` and `rows(metric, { by })`.
   */
  mesh?: Readonly<Record<string, number>>
  /**
   * With `disabled`, every call succeeds without starting a process or writing a file. Defaults to
   * `RANKZERO_MODE`, or `enabled`.
   */
  mode?: 'enabled' | 'disabled'
}

/** Options of `run.define()`. */
export interface DefineOptions {
  /** Reduction across ranks. Defaults to `mean`. */
  reduce?: Reduce
  /** Track the lowest or highest value from now on. */
  best?: Best
  /** Mesh dimensions that `reduce` applies to. Values are averaged over the other dimensions. */
  over?: string | readonly string[]
  /**
   * How to combine several values that this process logs in one step from now on: `last` (the default),
   * `mean`, `sum`, `min` or `max`.
   */
  merge?: MergeMode
  /** The metric to plot this one against, such as `epoch`. Values keep their steps. `_step` is the step. */
  stepMetric?: string
  /**
   * The metric is a count, such as tokens. It is summed over ranks and within a step, and yields the series
   * `<metric>/total` and `<metric>/per_s`.
   */
  rate?: boolean
}

/** A path, the content as bytes, or a reference to data stored elsewhere. */
export type AssetSource = string | Uint8Array | AssetReference

/**
 * A reference to external data, which is not copied. For a `file:` URI, a missing size or digest is computed
 * from the file.
 */
export interface AssetReference {
  /** Location of the data. */
  uri: string
  /** Size in bytes. */
  size?: number
  /** SHA-256 digest, as 64 lower-case hex digits. */
  sha256?: string
}

/** Options of `run.asset()`. */
export interface AssetOptions {
  /** Asset name. Defaults to the file name, or the last part of the URI. */
  name?: string
  /** Asset type passed to trackers, such as `asset` (default), `image` or `model-element`. */
  type?: string
  /** Training step. Defaults to the current step, if `log()` has been called. */
  step?: number
  /** JSON-serializable metadata. */
  metadata?: Readonly<Record<string, unknown>>
}

/** Options of `run.artifact()`. */
export interface ArtifactOptions {
  /** Artifact type, such as `model` (default) or `dataset`. */
  type?: string
  /** Training step. Ranks that log the same name and step contribute to the same version. */
  step?: number
  /** Aliases to point at this version. */
  aliases?: readonly string[]
  /** JSON-serializable metadata. */
  metadata?: Readonly<Record<string, unknown>>
  /** Whether every rank contributes a shard. Inferred from the files by default. */
  sharded?: boolean
  /**
   * `mutable` (default) takes a snapshot, so the files can change as soon as the call returns. `immutable`
   * skips the snapshot; if a file changes before it is stored, this is reported and no version is created.
   */
  policy?: 'mutable' | 'immutable'
}

/** Handle to an artifact version that is being stored in the background. */
export interface Artifact {
  /**
   * Waits until the version is stored.
   * @param timeoutMs Maximum wait in milliseconds. Unlimited by default.
   * @returns The version, such as `name:3`, or null on timeout or failure. A bucket that has not assigned a
   *   number within 10 s gives `name@sha256:…`, which `use()` accepts too.
   */
  wait(timeoutMs?: number): Promise<string | null>
}

/** An image in row-major order, like `ImageData`. */
export interface Pixels {
  /** Pixel values, with channels interleaved. The value range is inferred. */
  data: ArrayLike<number>
  /** Width in pixels. */
  width: number
  /** Height in pixels. */
  height: number
  /** 1 (grayscale), 3 (RGB) or 4 (RGBA). Inferred from the length of `data` by default. */
  channels?: number
}

/** A browser canvas, or a compatible one from a Node library. */
export interface Canvas {
  /** Width in pixels. */
  width: number
  /** Height in pixels. */
  height: number
  /**
   * Returns the context that the pixels are read from.
   * @param kind Always `2d`.
   */
  getContext(kind: '2d'): unknown
}

/**
 * A path, an encoded image (bytes, SVG text or a `data:` URL), raw pixels, a canvas, or a tensor of
 * shape `[height, width]` or `[height, width, channels]`.
 */
export type ImageSource = string | Uint8Array | Pixels | Canvas | Tensor

/**
 * A path, encoded audio, or samples: integers in an `Int16Array`, otherwise floats from -1 to 1. Channels are
 * interleaved.
 */
export type AudioSource = string | Uint8Array | Int16Array | ArrayLike<number>

/** Rows as arrays or objects, an object of columns, or the path of a CSV or TSV file. */
export type TableSource = Iterable<readonly unknown[] | object> | Readonly<Record<string, unknown>> | string

/** Values for a histogram. Nested iterables are flattened. */
export type Numbers = Iterable<number | bigint | boolean | Numbers> | Tensor

/** A precomputed histogram. */
export interface Bins {
  /** Number of values in each bin. */
  counts: readonly number[]
  /** Bin edges, one more than there are counts. */
  edges: readonly number[]
}

/** The class of each sample, as a number or a name. */
export type Classes = Iterable<number | bigint | boolean | string> | Tensor

/**
 * This process's handle to the run, returned by `init()`. Problems are reported on stderr: only `use()`
 * throws. Logging never waits for other ranks, but `shouldStop()` does, and so can `use()` and `wait()`.
 */
export interface Run<Config extends object = Record<string, unknown>> {
  /** Role of this process, or `default`. */
  readonly role: string
  /** The key that this run was given, or null. Every node has it at once, as for a checkpoint. */
  readonly key: string | null
  /** Whether this process continues a run that existed before its launch. */
  readonly resumed: boolean
  /**
   * Last step that the role had logged before this launch, or null. It is the same on all ranks, and can be
   * later than the last checkpoint.
   */
  readonly lastStep: number | null
  /** Rank of this process within its role. With `rank: 'auto'`, it is always 0. */
  readonly rank: number
  /** Number of ranks. */
  readonly worldSize: number
  /** Rank within this node. */
  readonly localRank: number
  /** Host name of this node. */
  readonly node: string
  /** Run ID, or null until this process has received it. See `waitForId()`. */
  readonly id: string | null
  /** Run directory on the head node, or null until this process has received it. */
  readonly dir: string | null
  /** The `config` passed to `init()`. Its keys keep their types, and any string can index it. */
  readonly config: Readonly<Config> & Readonly<Record<string, any>>
  /**
   * Assigned results, and this process's `best` values. Unlike in Python, it lacks the last logged values.
   * Assign to a key to store a result with the run.
   */
  readonly summary: Summary
  /**
   * Logs metrics. Once the call returns, the values survive a crash of this process.
   * @param values One value per metric.
   * @param options Step and weight, or just the step.
   */
  log<T = Values>(
    values: Values | (T & ValuesOf<T>), options?: LogOptions<number | bigint> | number | bigint,
  ): void
  /**
   * Logs hyperparameters. Identical values from several ranks are shown once.
   * @param values JSON-serializable values by name.
   */
  params(values: object): void
  /**
   * Logs a line of text.
   * @param line The text. Beyond about 1 MiB it is truncated and marked as such.
   */
  text(line: string): void
  /**
   * Raises an alert, which is listed among the run's findings, printed on stderr and sent to the webhook.
   * Ranks that raise the same title and level within a minute share one alert.
   * @param title A short, constant description. Put values that change into `text`.
   * @param text Details. The text of the first rank is shown.
   * @param level The severity. Defaults to `info`.
   * @param wait Seconds during which repeats of this title and level are dropped and counted. Defaults to 60.
   */
  alert(title: string, text?: string, level?: 'info' | 'warning' | 'error', wait?: number): void
  /**
   * Attaches a file to the run. The call blocks while the content is copied, and warns if the file is
   * unreadable or changes during the copy. Identical assets from several ranks are stored once.
   * @param source A path, bytes or a reference.
   * @param options Name, type, step and metadata.
   */
  asset(source: AssetSource, options?: AssetOptions): void
  /**
   * Logs a version of a model, dataset or checkpoint, from one rank or from all. By default the call takes a
   * snapshot, so the files can be overwritten or deleted once it returns. Another process hashes and stores
   * them.
   * @param name Artifact name.
   * @param path A file, a directory, bytes or a reference.
   * @param options Type, step, aliases, metadata, sharding and snapshot policy.
   */
  artifact(name: string, path: AssetSource, options?: ArtifactOptions): Artifact
  /**
   * Records an input of this run, for lineage. It waits for the complete versions of that name that the run
   * has logged earlier on this node.
   * @param reference An artifact version, such as `digits:3`, or a URI. `digits` and `digits:latest` mean
   *   this run's newest version if it has logged one, or else the project's.
   * @returns A directory of read-only links to the files, or null, with a warning, if the version does not
   *   exist.
   * @throws RankzeroError if the version is damaged, or cannot be found or fetched for a minute.
   */
  use(reference: string): string | null
  /**
   * Logs an image.
   * @param name Asset name. The extension of the image format is added.
   * @param data The image.
   * @param options.step Training step. Defaults to the current step.
   * @param options.caption Caption of the image.
   */
  image(name: string, data: ImageSource, options?: { step?: number; caption?: string }): void
  /**
   * Logs a chart.
   * @param name Asset name.
   * @param figure SVG text, interactive HTML, or anything that `image()` accepts.
   * @param options.step Training step. Defaults to the current step.
   */
  figure(name: string, figure: ImageSource, options?: { step?: number }): void
  /**
   * Logs an audio clip.
   * @param name Asset name.
   * @param data The audio.
   * @param options.rate Sample rate in Hz. Defaults to 44,100.
   * @param options.step Training step. Defaults to the current step.
   * @param options.channels Number of channels. Defaults to 1.
   */
  audio(name: string, data: AudioSource, options?: { rate?: number; step?: number; channels?: number }): void
  /**
   * Logs a video, which the dashboard plays.
   * @param name Asset name.
   * @param file The path or bytes of an MP4, WebM or GIF file.
   * @param options.step Training step. Defaults to the current step.
   * @param options.caption Text that is shown with the video.
   */
  video(name: string, file: string | Uint8Array, options?: { step?: number; caption?: string }): void
  /**
   * Logs a table as CSV.
   * @param name Asset name.
   * @param data The rows or columns.
   * @param options.columns Column names. If the rows are objects, selects the keys to include; all by
   *   default.
   * @param options.step Training step. Defaults to the current step.
   */
  table(name: string, data: TableSource, options?: { columns?: readonly string[]; step?: number }): void
  /**
   * Logs a distribution. The values of all ranks are merged into one histogram per step.
   * @param name Histogram name.
   * @param values Raw values, or precomputed bins.
   * @param options.step Training step, as in `log()`. You can also pass the step in place of `options`.
   */
  histogram(name: string, values: Numbers | Bins, options?: { step?: number } | number): void
  /**
   * Logs a confusion matrix. The counts of all ranks are merged into one matrix per step.
   * @param name Matrix name.
   * @param actual The true class of each sample, or a precomputed matrix with one row per true class.
   * @param predicted The predicted class of each sample, or null if `actual` is a matrix.
   * @param options.labels Names of the classes 0, 1 and so on. Defaults to the class values.
   * @param options.step Training step, as in `log()`.
   */
  confusion(
    name: string, actual: Classes | readonly ArrayLike<number>[], predicted: Classes | null,
    options?: { labels?: readonly string[]; step?: number },
  ): void
  /**
   * Sets the HTML report of the run, replacing any earlier one.
   * @param text The HTML.
   */
  html(text: string): void
  /**
   * Logs metadata that is not a hyperparameter. Identical values from several ranks are shown once.
   * @param key Name of the entry.
   * @param value A JSON-serializable value.
   */
  other(key: string, value: unknown): void
  /**
   * Adds tags to the run.
   * @param tags The tags to add.
   */
  tags(tags: readonly string[]): void
  /**
   * Renames the run, overriding flags and environment variables.
   * @param text The new display name.
   */
  name(text: string): void
  /**
   * Configures how a metric is aggregated.
   * @param metric Metric name or pattern, in which `*` matches any characters.
   * @param options The reduction across ranks and within a step, the best value and the x axis.
   */
  define(metric: string, options: DefineOptions): void
  /**
   * Returns the current moment of the run, to save in a checkpoint. It changes no value and waits for
   * nothing. A call on one rank is enough.
   */
  stateDict(): StateDict
  /**
   * Rewinds every metric, histogram and image of this role to the moment of a state, once the training's
   * metrics are logged at two steps. Evaluations of the state stay. Calls without a step continue from the
   * state. A call on one rank is enough. A state of another run or role changes nothing, and prints one line.
   * @param state What `stateDict()` returned, on any rank.
   */
  loadStateDict(state: StateDict): void
  /**
   * Declares that training has rolled back to a checkpoint that has no `stateDict()`. What the ranks of this
   * role logged after `step` is superseded, and so are the values of `step` once it is logged again. A call
   * on one rank is enough.
   * @param options.step The step to continue from, which becomes the current step.
   * @param options.metrics Names or globs of the metrics that `step` refers to; no other metric changes.
   * By default it refers to the metrics of one step counter, such as batches or epochs.
   */
  resume(options: { step: number; metrics?: string | readonly string[] }): void
  /**
   * Waits for the run ID, for at most 10 s. Without `rankzero run`, it is assigned about a second after
   * `init()`. Then `id` and `dir` are set too.
   * @returns The ID, or null if this process cannot learn it.
   */
  waitForId(): Promise<string | null>
  /**
   * Whether the job was asked to stop. This is a collective: every rank must call it at the same steps.
   * @param agree Returns whether its argument is true on any rank. It runs on every call, also in a disabled
   *   or ended run. A single process needs none.
   */
  shouldStop(agree?: (own: boolean) => boolean | PromiseLike<boolean>): Promise<boolean>
  /**
   * Ends the run for this process; the next `init()` starts a new run. It does not wait for delivery.
   * Instead, the process waits at exit for the aggregator to store any pending data, for up to
   * `RANKZERO_EXIT_TIMEOUT`. Under `rankzero run`, the supervisor waits in its place. If the process crashes
   * within a second, as after `end()` in a `finally` block, the run still fails with that exception.
   */
  end(): Promise<void>
  /** An alias of `end()`. */
  finish(): Promise<void>
  /** Calls `end()` at the end of the scope of `await using run = init()`. */
  [Symbol.asyncDispose](): Promise<void>
}
