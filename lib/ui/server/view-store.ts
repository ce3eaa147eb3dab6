/** Stores each viewer's layout and the saved views of one runs directory, and answers their routes. */
import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { resolve } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import { readOwn } from '../../base/files.ts'
import { replaceFile } from '../../base/temporary.ts'
import { LAYOUT_BYTES_MAX, SAVED_VIEWS_BYTES_MAX } from '../limits.ts'
import { mergedValues, type LayoutChange } from '../model/core-merge.ts'
import {
  hasShapeOf,
  isStaleView,
  parseObject,
  STALE_VIEW,
  type SavedView,
  type ViewerAnswer,
  viewsIn,
  whyNotViewName,
  withView,
} from '../model/core-views.ts'
import { readBody, type WriteAnswer } from './manage.ts'
import type { UserState } from './user-state.ts'

/** The browser chooses it, and it becomes part of a file name. */
const VIEWER_ID = /^[0-9a-f]{32}$/

export class ViewStore {
  readonly #user: UserState
  readonly #scope: string

  constructor(user: UserState, runsDir: string) {
    this.#user = user
    this.#scope = createHash('sha256').update(resolve(runsDir)).digest('hex').slice(0, 16)
  }

  /** Null if the path is another route's. core-guard.ts has already refused a POST without `mayWrite`. */
  async answer(url: URL, request: IncomingMessage, mayWrite: boolean): Promise<WriteAnswer | null> {
    const id = url.searchParams.get('id') ?? ''
    switch (url.pathname) {
      case '/api/viewer': {
        const hasId = VIEWER_ID.test(id)
        const json: ViewerAnswer = {
          initial: this.#user.layout() ?? {},
          own: (hasId && this.#read(`viewer-${id}`, LAYOUT_BYTES_MAX)) || {},
          isStored: mayWrite && hasId && this.#user.stem !== null,
          scope: this.#scope,
        }
        return { json }
      }
      case '/api/set-viewer':
        if (!VIEWER_ID.test(id)) return { status: 400, why: 'the viewer ID must be 32 hexadecimal digits' }
        return withBody(request, (body) => this.#setViewer(`viewer-${id}`, body))
      case '/api/views': {
        const json = this.views()
        return json === null ? this.#damaged() : { json }
      }
      case '/api/set-view':
        return withBody(request, (body) => this.#setView(body))
      default:
        return null
    }
  }

  /** Null if their file is damaged. */
  views(): SavedView[] | null {
    const stored = this.#read('views', SAVED_VIEWS_BYTES_MAX)
    return stored && viewsIn(stored)
  }

  #setViewer(part: string, body: Record<string, unknown>): WriteAnswer {
    if (!hasShapeOf<LayoutChange>(body, { values: {}, bases: {} }))
      return { status: 400, why: 'the request needs the objects values and bases' }
    const stored = this.#read(part, LAYOUT_BYTES_MAX) ?? {}
    const values = mergedValues(stored, body)
    const answer = this.#write(part, { ...stored, ...values }, LAYOUT_BYTES_MAX, 'the layout')
    return 'json' in answer ? { json: { values } } : answer
  }

  #setView({ name, link, replaces }: Record<string, unknown>): WriteAnswer {
    if (typeof name !== 'string' || !(link === null || (typeof link === 'string' && link.startsWith('#/')))) {
      return { status: 400, why: 'the request needs a name, and a link that starts with #/ or is null' }
    }
    const why = whyNotViewName(name)
    if (why !== null) return { status: 400, why }
    const stored = this.#read('views', SAVED_VIEWS_BYTES_MAX)
    if (stored === null) return this.#damaged()
    if (isStaleView(stored, name, replaces)) return { status: 409, why: STALE_VIEW }
    return this.#write('views', withView(stored, name, link), SAVED_VIEWS_BYTES_MAX, 'the saved views')
  }

  #damaged(): WriteAnswer {
    return { status: 409, why: `cannot read the saved views; repair or delete ${this.#pathOf('views')}` }
  }

  #pathOf(part: string): string {
    return `${this.#user.stem}.${part}.json`
  }

  /** Empty if nothing is stored, and null if the file is damaged. */
  #read(part: string, bytesMax: number): Record<string, unknown> | null {
    if (this.#user.stem === null) return {}
    try {
      return parseObject(readOwn(this.#pathOf(part), bytesMax).toString())
    } catch (error) {
      return errnoOf(error) === 'ENOENT' ? {} : null
    }
  }

  #write(part: string, value: object, bytesMax: number, what: string): WriteAnswer {
    if (this.#user.stem === null) return { status: 409, why: `cannot store ${what}: ${this.#user.problem}` }
    const text = JSON.stringify(value)
    if (Buffer.byteLength(text) > bytesMax) {
      return { status: 413, why: `${what} would exceed ${bytesMax} bytes, so nothing was changed` }
    }
    replaceFile(this.#pathOf(part), text, { mode: 0o600 })
    return { json: {} }
  }
}

async function withBody(
  request: IncomingMessage,
  answer: (body: Record<string, unknown>) => WriteAnswer,
): Promise<WriteAnswer> {
  // A change comes with what it replaces.
  const text = await readBody(request, 2 * LAYOUT_BYTES_MAX)
  if (text === null) return { status: 413, why: `the request body exceeds ${2 * LAYOUT_BYTES_MAX} bytes` }
  const body = parseObject(text)
  return body === null ? { status: 400, why: 'the request body is not a JSON object' } : answer(body)
}
