/** Who holds a key: for messages, and for the rule that an unended key rests before another run takes it. */
export interface Holder {
  project: string
  key: string
  run: string
  /** Run directory, absolute. */
  dir: string
  /** Meeting id of the first run of its job; older holders do not say it. */
  job?: string
  /** The run had ended, and is open again only for late records. Others wait for it. */
  passing?: true
  host: string
  pid: number
  /** ms since the epoch. */
  since: number
  beat: number
}
