/** What all kinds of artifact roots are given. Types only. */

/** A run, and the URI of its artifact root. */
export interface Holder {
  id: string
  root: string
}

export interface Source {
  length: number
  /** The bytes, counted as sent. Throws if they are not the recorded ones. */
  chunks: () => AsyncIterable<Uint8Array>
  /** The path of a file that has exactly these bytes, so that another process can send it. */
  file?: string
}

export interface Transfer {
  holder: Holder
  /** Relative to the root. */
  path: string
  source: Source
  signal: AbortSignal | null
}
