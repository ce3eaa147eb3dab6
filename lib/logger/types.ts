/** The public types of a run. */
import type { Best, Reduce } from '../record/index.ts'
import type { Summary } from './summary.ts'

/**
 * Metrics of one call: numbers, booleans as 0 and 1, a BigInt as the nearest number. Anything else is
 * counted, told once, and left out. The metrics of a nested object are named `outer/inner`.
 */
export type Values = { readonly [name: string]: number | bigint | boolean | Values }

export interface LogOptions {
  /**
   * Training step, a whole number 0..2^53-1; other steps void the call. Without it the call belongs to the
   * current step, that of the last call; where one of its metrics has a value there already, the next step
   * begins. The first step is 0, or that of resume().
   */
  step?: number
  /**
   * Weight of these values in the mean over ranks, e.g. samples of this batch; finite and > 0, else it counts
   * as 1.
   */
  weight?: number
}

export interface InitOptions {
  project?: string
  name?: string
  /** Experiment key; one run at a time holds it. */
  key?: string
  /** Hyperparameters: anything that JSON can say. */
  config?: Readonly<Record<string, unknown>>
  /** For people who look for the run; `run.tags` adds more. */
  tags?: readonly string[]
  /** Group of runs that it belongs to, such as a sweep. */
  group?: string
  /** What the run is about. */
  notes?: string
  /** Whether lines that this process prints become texts as well; `rankzero console` shows them. */
  capture?: boolean
  /** Global rank, 0 <= rank < worldSize; default: what the launcher says (`rankzero doctor` shows which). */
  rank?: number
  /** At most 2^20. */
  worldSize?: number
  localRank?: number
}

/** What an asset is: bytes of a file (its path), bytes, or a reference to what is elsewhere. */
export type AssetSource = string | Uint8Array | AssetReference

/** Only the URI is logged. Of a `file:` URI, size and digest are read when they are not given. */
export interface AssetReference {
  uri: string
  /** Bytes. */
  size?: number
  /** 64 lower-case hex digits. */
  sha256?: string
}

export interface AssetOptions {
  /** Default: the file's name, or the last part of the URI. */
  name?: string
  /** What it is to the tracker: `asset` (default), `image`, `model-element`, … */
  type?: string
  /** Default: the current step, if log() was called. */
  step?: number
  /** Anything that JSON can say. */
  metadata?: Readonly<Record<string, unknown>>
}

export interface ArtifactOptions {
  /** `model` (default), `dataset`, … */
  type?: string
  /** Ranks that say the same name and step mean the same version. */
  step?: number
  /** Names that point to this version from now on. */
  aliases?: readonly string[]
  /** Anything that JSON can say. */
  metadata?: Readonly<Record<string, unknown>>
  /** Every rank gives a part. Default: the files tell, as sharded checkpoints do. */
  sharded?: boolean
  /**
   * `mutable` (default) takes a snapshot, so the files may change as soon as the call returns. `immutable`
   * copies nothing in the call: a file that changes before it is stored is reported and makes no version.
   */
  policy?: 'mutable' | 'immutable'
}

/** A version that is on its way. */
export interface Artifact {
  /**
   * Until it is a version, which it gives as `name:3`; null: not within `timeoutMs` (default: for ever), or
   * not at all. A node that does not see the run directory never knows.
   */
  wait(timeoutMs?: number): Promise<string | null>
}

/** A picture row by row, as `ImageData` has it. The range of the values is inferred. */
export interface Pixels {
  data: ArrayLike<number>
  width: number
  height: number
  /** 1 (grey), 3 (RGB) or 4 (RGBA); default: as many as `data` has. */
  channels?: number
}

/** Of a browser or of any library that has them for Node. */
export interface Canvas {
  width: number
  height: number
  getContext(kind: '2d'): unknown
}

/** A path, an encoded picture (bytes, SVG text or a `data:` link), or pixels. */
export type ImageSource = string | Uint8Array | Pixels | Canvas

/**
 * A path, an encoded sound, or samples: whole numbers in an Int16Array, else from -1 to 1. With several
 * channels, their samples in turn.
 */
export type AudioSource = string | Uint8Array | Int16Array | ArrayLike<number>

/** Rows, each an array or an object; an object of columns; or the path of a CSV or TSV file. */
export type TableSource = Iterable<readonly unknown[] | object> | Readonly<Record<string, unknown>> | string

/** Also nested: a histogram is of all of them. */
export type Numbers = Iterable<number | bigint | boolean | Numbers>

/** A histogram that has been made: one edge more than there are counts. */
export interface Bins {
  counts: readonly number[]
  edges: readonly number[]
}

/** The class of each sample, as a number or a word. */
export type Classes = Iterable<number | bigint | boolean | string>

/** The session as one worker sees it. No method throws, none waits for another process but `end`. */
export interface Run {
  readonly rank: number
  readonly worldSize: number
  readonly localRank: number
  /** Host name. */
  readonly node: string
  /** Run id; null until it is known here. */
  readonly id: string | null
  /** Run directory, on the node of the head; null until it is known here. */
  readonly dir: string | null
  /** What init() was given as `config`. */
  readonly config: Readonly<Record<string, unknown>>
  /** Of what this process has logged so far. Assign to it to store a result with the run. */
  readonly summary: Summary
  /**
   * Logs one value per metric. What it returned from survives the death of this process. A number in place of
   * the options is the step.
   */
  log(values: Values, options?: LogOptions | number): void
  /** Parameters of the experiment; ranks that agree are shown as one. */
  params(values: Readonly<Record<string, unknown>>): void
  /** One line of text; over about 1 MiB it is cut and marked. */
  text(line: string): void
  /**
   * A file, or other bytes, of the experiment. Takes as long as a copy of it, and then it is safe here; what
   * cannot be read, or changes meanwhile, is told on stderr. Equal ones of several ranks are one.
   */
  asset(source: AssetSource, options?: AssetOptions): void
  /**
   * A version of a model, a dataset or a checkpoint, from this rank or from all of them: a file, a
   * directory, bytes, or a reference. The call takes a snapshot of the files, so they may be overwritten or
   * deleted once it returns. Another process hashes and stores them.
   */
  artifact(name: string, path: AssetSource, options?: ArtifactOptions): Artifact
  /**
   * Says what this run reads: a version, as `digits:latest`, or a URI. Gives the directory with its files,
   * which are links into the store and can only be read; null: there is none here, and why is told on stderr.
   */
  use(reference: string): string | null
  /** A picture. Its name gets the extension of what it is. `step`, here and below: default as for `asset`. */
  image(name: string, data: ImageSource, options?: { step?: number; caption?: string }): void
  /** A chart: SVG as text, HTML as a page that one can move, or whatever `image` takes. */
  figure(name: string, figure: ImageSource, options?: { step?: number }): void
  /** `rate`: samples a second, 44,100 by default. `channels`: 1 by default. */
  audio(name: string, data: AudioSource, options?: { rate?: number; step?: number; channels?: number }): void
  /** As CSV. `columns`: names of the columns; of objects, which ones, by default all. */
  table(name: string, data: TableSource, options?: { columns?: readonly string[]; step?: number }): void
  /** How values are distributed; those of all ranks are one histogram per step. `step`: as in log(). */
  histogram(name: string, values: Numbers | Bins, options?: { step?: number } | number): void
  /**
   * Which classes are taken for which; those of all ranks are one matrix per step. Where `predicted` is
   * null, `actual` is a matrix whose rows are the actual classes. `labels`: names of the classes 0, 1, …;
   * default is the classes themselves. `step`: as in log().
   */
  confusion(
    name: string, actual: Classes | readonly ArrayLike<number>[], predicted: Classes | null,
    options?: { labels?: readonly string[]; step?: number },
  ): void
  /** The page of the experiment: the newest one holds. */
  html(text: string): void
  /** A fact of the experiment that is no parameter; ranks that agree are shown as one. */
  other(key: string, value: unknown): void
  tags(tags: readonly string[]): void
  /** Names the experiment; flags and variables do not overrule it. */
  name(text: string): void
  /**
   * How a metric (`*` matches any characters) is shown over ranks, and which of its values from now on is the
   * best.
   */
  define(metric: string, options: { reduce?: Reduce; best?: Best }): void
  /** Declares once that training went back to `step`, which is the current one from then on. */
  resume(options: { step: number }): void
  /**
   * Says that this worker is done with the run; the next init() begins another. Waits for nobody: what is not
   * safe at the aggregator yet is waited for when the process exits, for at most the exit timeout
   * (RANKZERO_EXIT_TIMEOUT, 10 s); under `rankzero run` the supervisor waits for it.
   */
  end(): Promise<void>
}
