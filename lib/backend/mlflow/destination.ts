/**
 * The workspace and experiment that a run goes to. They are fixed when the run starts, so that `sync` reaches
 * them from any shell. Only a destination that the server refused before it had the run can be corrected.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BackendPlace } from '../port.ts'
import { choiceOf, type Choice } from './core-experiment.ts'

const FILE = 'mlflow-destination.json'

/** Where a server has the run. */
export interface Place {
  experiment: string
  run: string
}

export class Destination {
  readonly choice: Choice
  readonly #server: string
  #place: Place | undefined
  readonly #path: string
  #state: string | undefined

  /**
   * @param place What the run started with.
   * @param now What the settings of this process say.
   */
  constructor(dir: string, place: BackendPlace, now: Choice) {
    this.#path = join(dir, FILE)
    const saved = savedAt(this.#path)
    this.#state = saved?.['state']
    this.#server = place['server'] ?? ''
    const { server, experiment, run } = saved ?? {}
    if (server === this.#server && experiment && run) this.#place = { experiment, run }
    const before = choiceOf(saved ?? place)
    // Runs of earlier releases do not record whether they were opened.
    const isFree = place['names'] !== undefined && this.#state !== 'opened'
    const mayChange = isFree && (this.#state === 'refused' || place['server'] === '')
    this.choice = mayChange ? corrected(before, now) : before
  }

  /** Undefined until the run has been opened there. */
  get place(): Place | undefined {
    return this.#place
  }

  /** It was opened by a release that stored no ID. */
  get isUnlocated(): boolean {
    return this.#state === 'opened' && this.#place === undefined
  }

  /** Records what the server made of the choice: it has the run in that place, or has refused it. */
  settle(outcome: Place | 'refused'): void {
    const isRefused = outcome === 'refused'
    if (isRefused ? this.#state === 'opened' : outcome.run === this.#place?.run) return
    if (!isRefused) this.#place = outcome
    const state = isRefused ? 'refused' : 'opened'
    const saved = { ...this.choice, state, server: this.#server, ...this.#place }
    try {
      writeFileSync(`${this.#path}.new`, `${JSON.stringify(saved)}\n`)
      renameSync(`${this.#path}.new`, this.#path)
      this.#state = state
    } catch {
      // A full disk must not stop the delivery; the choice that the run started with stays in force.
    }
  }
}

/** `default` is how a workspace is taken back, also for a server that has none. */
function corrected(before: Choice, now: Choice): Choice {
  const { experimentId, experimentName } = now.experimentId === '' ? before : now
  const workspace = now.workspace === 'default' ? '' : now.workspace || before.workspace
  return { workspace, experimentId, experimentName }
}

function savedAt(path: string): BackendPlace | null {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as BackendPlace | null
  } catch {
    return null
  }
}
