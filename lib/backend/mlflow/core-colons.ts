/** Older MLflow servers, and all on Windows, refuse a whole batch for one name with a colon. Pure. */
import { isAnswer, type Answer, type Failure } from '../../http/core-answer.ts'
import type { HttpRequest } from '../../http/index.ts'
import { nameOf } from './core-names.ts'

export const isAboutNames = (got: Answer | Failure): boolean =>
  isAnswer(got) && got.status === 400 && /Names may only contain(?!.*colon\()/.test(got.text)

/** The same request with names that such a server accepts; the very same object if it has no colons. */
export function withoutColons(request: HttpRequest): HttpRequest {
  const { path, body } = request
  if (!path.endsWith('/log-batch') || typeof body !== 'string') return request
  // Keys have neither quotes nor backslashes, and within a value every quote is escaped.
  const changed = body.replace(/\{"key":"([^":]*:[^"]*)"/g, (_, key: string) => `{"key":"${nameOf(key)}"`)
  return changed === body ? request : { ...request, body: changed }
}
