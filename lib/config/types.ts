/** Types of room config: where values come from. */
import type { RankzeroError } from '../base/errors.ts'
import type { SettingName } from './settings.ts'

export type Env = Readonly<Record<string, string | undefined>>

/** Where a value was found, in words for a message: `--key`, `RANKZERO_KEY`, `init({ key })`, `default`. */
export interface Origin {
  from: 'code' | 'flag' | 'environment' | 'file' | 'url' | 'default'
  place: string
}

/** A file, or the central document, as it was read: values that can be used. */
export interface Layer {
  from: 'file' | 'url'
  /** Path, or URL. */
  place: string
  /** With where it stands, in words. */
  values: ReadonlyMap<SettingName, { value: unknown; place: string }>
}

export interface Sources {
  /** What `init()` was given. */
  code?: Partial<Record<SettingName, unknown>>
  /** What the command line has, as text or already typed. */
  flags?: Partial<Record<SettingName, unknown>>
  env: Env
  /** Files and the central document, the first decides. */
  layers?: readonly Layer[]
  /** What relative paths are relative to; default the working directory. */
  cwd?: string
  /**
   * Called with each value that cannot be used; the next source then decides. Without it, such a value
   * throws.
   */
  onInvalid?: (error: RankzeroError) => void
}

export interface Found<T> {
  value: T
  origin: Origin
  /** Values of lower sources that say something else. */
  overruled: { value: T; origin: Origin }[]
}
