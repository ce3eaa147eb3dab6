/**
 * Every error of rankzero: one table of codes with its exit status and whether trying again can help.
 * A message names the value and the place; `remedy` says what to do. Match on `code`, never on text.
 */
/** Exit statuses of the command line, by name. They are listed in docs/reference/errors.md. */
export const EXIT = {
  ok: 0,
  unbalanced: 1,
  usage: 2,
  noSuchRun: 3,
  pending: 4,
  collision: 75,
  notExecutable: 126,
  notFound: 127,
} as const

/** The `exit` status and `meaning` of each error code. */
export const ERRORS = {
  USAGE: { exit: EXIT.usage, meaning: 'an option, argument or variable has an invalid value' },
  CONFIG: {
    exit: EXIT.usage,
    meaning: 'a configuration file, the central configuration or a secret that they refer to is invalid',
  },
  NO_SUCH_RUN: { exit: EXIT.noSuchRun, meaning: 'the directory contains no matching run' },
  NO_SUCH_ARTIFACT: { exit: EXIT.noSuchRun, meaning: 'the artifact, version, alias or table does not exist' },
  NOT_READABLE: {
    exit: EXIT.noSuchRun,
    meaning: 'permission to read the run or directory was denied, or the file of a table cannot be read',
  },
  NOT_WRITABLE: {
    exit: EXIT.noSuchRun,
    meaning: 'the run cannot be written: permission was denied, or it is an incomplete copy',
  },
  UNBALANCED: { exit: EXIT.unbalanced, meaning: 'the point accounting of a run has a mismatch' },
  CHANGED: { exit: 1, meaning: 'the target of an artifact reference has changed or cannot be checked' },
  PENDING: { exit: EXIT.pending, meaning: 'some data could not be delivered and remains on disk' },
  COLLISION: { exit: EXIT.collision, meaning: 'the run key is held by another run' },
  NOT_EXECUTABLE: { exit: EXIT.notExecutable, meaning: 'COMMAND exists but cannot be executed' },
  NOT_FOUND: { exit: EXIT.notFound, meaning: 'COMMAND was not found' },
  LOCK_HELD: { exit: EXIT.collision, meaning: 'another running process holds the lock' },
  JOURNAL: { exit: 1, meaning: 'a journal could not be created, read or written' },
  DAMAGED: { exit: 1, meaning: 'a file or frame failed a checksum or bounds check' },
  PROTOCOL: { exit: 1, meaning: 'the peer uses an incompatible protocol version or sent an invalid message' },
  LEDGER: { exit: 1, meaning: 'the ledger could not be opened, read or written' },
  FENCED: { exit: 1, meaning: 'an aggregator with a higher term has taken over the run' },
  OUTPUT: { exit: 1, meaning: 'the output or export file could not be written' },
  STORAGE: { exit: 1, meaning: 'the S3 server is unreachable or rejected a request' },
  UNAVAILABLE: {
    exit: EXIT.collision,
    meaning: 'the bucket of the runs is unreachable or denies access; no data is damaged',
  },
  TIMEOUT: { exit: 1, meaning: 'an operation timed out' },
  INTERNAL: { exit: 1, meaning: 'an unexpected internal error occurred; please report it' },
} as const

/** An error code, such as `NO_SUCH_RUN`. */
export type ErrorCode = keyof typeof ERRORS

/** The error that rankzero throws. Match on `code`, because the message text can change. */
export class RankzeroError extends Error {
  /** Stable error code. */
  readonly code: ErrorCode
  /** Suggested fix. */
  readonly remedy: string
  /** Machine-readable details, such as the holder of a run key. Never contains secrets. */
  readonly detail: Record<string, unknown>

  constructor(
    code: ErrorCode,
    message: string,
    remedy: string,
    options: { cause?: unknown; detail?: Record<string, unknown> } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.name = 'RankzeroError'
    this.code = code
    this.remedy = remedy
    this.detail = options.detail ?? {}
  }

  /** Exit status that the command line uses for this error. */
  get exit(): number {
    return ERRORS[this.code].exit
  }
}

/** The text of anything thrown, for one log line. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** The errno name (`ENOSPC`) of a system error, or ''. */
export function errnoOf(error: unknown): string {
  const code = (error as { code?: unknown } | null)?.code
  return typeof code === 'string' ? code : ''
}

export const isUnavailable = (error: unknown): boolean =>
  error instanceof RankzeroError && error.code === 'UNAVAILABLE'
