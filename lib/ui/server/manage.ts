/** The routes that change or delete runs. core-guard.ts has already checked who is asking. */
import type { IncomingMessage } from 'node:http'
import { RankzeroError } from '../../base/errors.ts'
import { parseWrite, type RemovalCheck, type RunManager } from '../model/core-manage.ts'
import { UI_BODY_BYTES_MAX } from '../limits.ts'
import type { RunData } from './run-data.ts'

export type WriteAnswer = { json: unknown } | { status: number; why: string }

const explain = (error: RankzeroError): string => `${error.message}; ${error.remedy}`

export async function answerWrite(
  path: string,
  request: IncomingMessage,
  { data, manager }: { data: RunData; manager: RunManager },
): Promise<WriteAnswer> {
  const body = await readBody(request)
  if (body === null) return { status: 413, why: `the request body exceeds ${UI_BODY_BYTES_MAX} bytes` }
  const asked = parseWrite(body)
  if (typeof asked === 'string') return { status: 400, why: asked }
  const { run, ...change } = asked
  // Only listed runs: the commands would also accept a path.
  if (data.find(run) === undefined) return { status: 404, why: `run ${run} not found` }
  try {
    if (path === '/api/edit') return { json: await manager.edit(run, change) }
    data.release(run)
    return { json: await manager.remove(run) }
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    return { status: error.code === 'USAGE' ? 400 : 409, why: explain(error) }
  } finally {
    data.index.invalidate(run)
  }
}

export function checkRemoval(manager: RunManager | null, id: string): RemovalCheck {
  try {
    return manager?.checkRemoval(id) ?? { refused: 'this link is read-only' }
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    return { refused: explain(error) }
  }
}

/** Null as soon as the body is too long. The rest is then discarded, so that the client gets the answer. */
export function readBody(request: IncomingMessage, bytesMax = UI_BODY_BYTES_MAX): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let size = 0
    request.on('data', (chunk: Buffer) => {
      size += chunk.length
      if (size > bytesMax) resolve(null)
      else chunks.push(chunk)
    })
    request.on('end', () => resolve(Buffer.concat(chunks).toString()))
    request.on('error', reject)
  })
}
