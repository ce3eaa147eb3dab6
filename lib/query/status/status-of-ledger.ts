/**
 * The picture of a run from its ledger alone: for who cannot read `status.json`, or finds none, and for
 * metrics that it has no room for.
 *
 * In: a run directory. Out: the same object, as far as entries tell it, with all metrics.
 * Invariants: it claims nothing that only a live aggregator knows: backends at work, health; a further
 * reading takes only what came since.
 */
import { hostName } from '../../base/platform.ts'
import { readChosen } from '../../backend/index.ts'
import type { Ledger } from '../../ledger/index.ts'
import { readEndpoint } from '../../ledger/run-directory.ts'
import { GOOD_HEALTH, type RunStatus } from '../../record/run-status.ts'
import type { SessionNote } from '../../session/index.ts'
import { openToRead } from '../index.ts'
import { newState } from '../reading.ts'
import { restoreReadState } from '../restore.ts'
import { applyMissingCuts } from '../rewind/index.ts'
import { launchRecordsOf } from './launch-history.ts'
import { statusOf, type OutboxView } from './status.ts'

/** Of a session whose first note has not come yet. */
const BEGUN = { key: '', project: '', name: '', state: 'acquiring', status: null, reason: null }

export class LedgerStatus {
  readonly #dir: string
  readonly #listsAll: boolean
  #state = newState()
  #ledger = ''

  /** `dir`: run directory. `listsAll`: also the processes of archived launches. */
  constructor(dir: string, listsAll = false) {
    this.#dir = dir
    this.#listsAll = listsAll
  }

  /** Its aggregator has pid 0 where nobody but its owner can tell. @throws RankzeroError LEDGER, DAMAGED. */
  read(): RunStatus {
    // Opened anew each time: an aggregator that closes the ledger wants to be alone with it.
    const ledger = openToRead(this.#dir)
    try {
      this.#apply(ledger)
      return this.#picture(ledger.meta())
    } finally {
      ledger.close()
    }
  }

  /** Every launch with its config and provenance, of which a status has only the changes. */
  launches(): ReturnType<typeof launchRecordsOf> {
    this.read()
    return launchRecordsOf(this.#state)
  }

  #apply(ledger: Ledger): void {
    // One that could not be read was set aside, and another has begun.
    if (ledger.id !== this.#ledger) this.#state = restoreReadState(ledger, { shownMax: Infinity })
    this.#ledger = ledger.id
    const state = this.#state
    for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
    for (const cuts = applyMissingCuts(ledger, state); cuts.next().done !== true;);
    if (this.#listsAll) state.archives.dissolve()
  }

  #picture(meta: Readonly<Record<string, string>>): RunStatus {
    const state = this.#state
    const picture = statusOf(state, {
      run: meta['run'] ?? '', dir: this.#dir, term: state.term,
      startedAt: Number(meta['startedAt'] ?? state.firstAt),
      endedAt: state.endedAt && (state.roster.ends.at(-1)?.at ?? state.endedAt),
      session: { ...BEGUN, ...state.session } as SessionNote, agents: [], health: GOOD_HEALTH,
      outboxes: Object.keys(readChosen(meta)).map(viewOf), denied: 0, fault: '',
    }, state.latestAt)
    const head = readEndpoint(this.#dir)
    const host = head?.hostname ?? [...state.heads].at(-1) ?? hostName()
    const { pid, procStart } = head ?? { pid: 0, procStart: 0 }
    const supervisors = picture.processes.filter(({ role }) => role === 'supervisor')
    return {
      ...picture, host, metrics: state.metrics(Infinity),
      processes: [...supervisors, { role: 'aggregator', host, pid, procStart }],
    }
  }
}

const viewOf = (name: string): OutboxView => ({
  name, fault: '', sideStreamsEnded: true, missing: null, assets: null, offline: false, archive: null,
  ageMs: null, use: null, warning: '', calls: null, link: null, versionBytes: 0,
})
