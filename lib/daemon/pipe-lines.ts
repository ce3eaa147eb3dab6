/** Reads a pipe between our own processes. node:readline would load a terminal editor into each of them. */
import type { Readable } from 'node:stream'

/** Its lines of UTF-8, without `\n`. A pipe that is reset, as by a kill of its writer, has simply ended. */
export async function* linesOf(pipe: Readable): AsyncGenerator<string> {
  let begun = ''
  try {
    for await (const text of pipe.setEncoding('utf8') as AsyncIterable<string>) {
      const lines = text.split('\n')
      lines[0] = begun + lines[0]!
      begun = lines.pop()!
      yield* lines
    }
  } catch {
    return
  }
  if (begun !== '') yield begun
}
