import { wallMs } from '../../base/clock.ts'
import { isAnswer } from '../../http/core-answer.ts'
import { COMET_HELD_RETRY_MS } from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { refusalText } from '../core-destination.ts'
import { isOpen, Steps } from '../core-steps.ts'
import type { Outcome } from '../port.ts'
import { codeOf, EXISTS, NO_SUCH_API_KEY } from './core-answer.ts'
import { extentOf, type Extent } from './core-archive.ts'
import { earlierOf, othersOf, ownerOf } from './core-facts.ts'
import { projectOf, workspaceIn } from './core-names.ts'
import { addRun, getRun, readOf, type Handle, type Request } from './core-requests.ts'
import type { Got } from './http.ts'

/** What became of a call. */
export interface Tried { outcome: Outcome; got: Got }

export interface Met {
  handle: Handle
  /** Where the server has it; null if the server does not say. */
  workspace: string | null
  /** Of an archive that was uploaded into it by other tools. */
  uploaded: Extent | null
  /** Other runs whose points it has. */
  earlier: string[]
  /** The server had asked an earlier life of the run to wait. */
  isThrottled: boolean
  /** The others that the experiment has. */
  others?: ReadonlyMap<string, unknown>
}

type Send = (request: Request, what: string) => Promise<Tried>

/**
 * Makes the experiment of a run, or finds it. One that is there needs five calls: what they bring is kept
 * until the last is made, since a budget or a server may allow them one by one.
 */
export class Meeting {
  private readonly steps = new Steps<Tried>()
  private readonly workspace: () => string | null
  private readonly send: Send

  constructor(workspace: () => string | null, send: Send) {
    this.workspace = workspace
    this.send = send
  }

  async meet({ project, run }: RunStatus, key: string): Promise<Met | Outcome> {
    const { steps } = this
    const workspace = this.workspace()
    const target = { key, project: projectOf(project), workspace }
    const made = await steps.take(`add ${key}`, () => this.send(addRun(target, wallMs()), 'logger/add/run'))
    if ('waitMs' in made.got || codeOf(made.got) !== EXISTS) {
      steps.forget()
      return refusalOf(made, workspace)
        ?? metOf(key, made, { uploaded: null, earlier: [], isThrottled: false })
    }
    const read = (what: 'parameters' | 'log-other' | 'metadata'): Promise<Tried> =>
      steps.take(`${what} ${key}`, () => this.send(readOf(what, key), what))
    const parameters = await read('parameters')
    if (isOpen(parameters.outcome)) return parameters.outcome
    const others = await read('log-other')
    if (isOpen(others.outcome)) return others.outcome
    // Whether somebody is in it is asked last: it changes.
    const metadata = await read('metadata')
    if (isOpen(metadata.outcome)) return metadata.outcome
    const holder = holderOf(bodyOf(others), bodyOf(metadata), run)
    if (holder !== null) {
      steps.forget()
      const message = `Comet experiment ${key} is in use by run ${holder} on a machine that does not share `
        + 'locks with this one: use another --key, or wait for that run to end'
      return { is: 'later', message, afterMs: COMET_HELD_RETRY_MS }
    }
    const found = await this.send(getRun(key, wallMs()), 'logger/get/run')
    if (!isOpen(found.outcome)) steps.forget()
    return metOf(key, found, {
      uploaded: extentOf(bodyOf(parameters), run), earlier: earlierOf(bodyOf(others), run),
      isThrottled: bodyOf(metadata)?.['throttle'] === true,
      others: othersOf(bodyOf(others)),
    })
  }
}

/** Null unless the server has understood the request, knows the API key, and still creates no experiment. */
function refusalOf({ outcome, got }: Tried, workspace: string | null): Outcome | null {
  if (!('status' in got) || got.body === null || !('message' in outcome)) return null
  if (![400, 403, 404].includes(got.status) || codeOf(got) === NO_SUCH_API_KEY) return null
  return { ...outcome, message: refusalText('workspace', workspace ?? '', outcome.message) }
}

const bodyOf = ({ got }: Tried): Readonly<Record<string, unknown>> | null =>
  'status' in got && got.status === 200 ? got.body : null

/**
 * Locks do not reach every machine: another run that is in this experiment now. One that is over has left its
 * key; so has one that nobody knows the owner of.
 */
function holderOf(
  others: ReturnType<typeof bodyOf>, metadata: ReturnType<typeof bodyOf>, run: string,
): string | null {
  const owner = ownerOf(others)
  return owner === run || metadata?.['running'] !== true ? null : owner
}

function metOf(
  key: string, { outcome, got }: Tried, before: Omit<Met, 'handle' | 'workspace'>,
): Met | Outcome {
  if (outcome.is !== 'done') return outcome
  const body = 'waitMs' in got || !isAnswer(got) ? null : got.body
  const runId = body?.['runId']
  const projectId = body?.['project_id']
  if (typeof runId !== 'string') return { is: 'later', message: 'logger/add/run: the response has no runId' }
  const handle = { key, runId, projectId: typeof projectId === 'string' ? projectId : null }
  return { handle, workspace: workspaceIn(body?.['focusUrl'], key), ...before }
}
