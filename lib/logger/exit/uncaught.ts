/** What a run records of the exception that ended its process. */
export interface Uncaught {
  type: string
  message: string
}

const TYPE_LENGTH_MAX = 200
const MESSAGE_LENGTH_MAX = 2000

/** Anything may be thrown, and looking at it may throw. */
export function describeUncaught(error: unknown): Uncaught {
  try {
    const [type, message]: unknown[] =
      error instanceof Error ? [error.name, error.message] : [typeof error, error]
    return {
      type: String(type).slice(0, TYPE_LENGTH_MAX),
      message: String(message).slice(0, MESSAGE_LENGTH_MAX),
    }
  } catch {
    return { type: 'unknown', message: '' }
  }
}
