/** The questions of `use()` in a runs directory. Each generator yields the time (ms) to sleep. */
import { messageOf, RankzeroError } from '../base/errors.ts'
import { AnswerFile } from '../journal/answers.ts'
import { digestOfFiles } from './core-files.ts'
import { digestIn, isLatest, parseReference } from './core-names.ts'
import { AGGREGATOR_ABSENT_MS, ANSWER_POLL_MS, ARTIFACT_WAIT_MS } from './limits.ts'
import { NO_AGGREGATOR, StallTimeout } from './stall-timeout.ts'
import { openRegistry, type Registry } from './registry.ts'

export interface Wanted {
  parent: string
  reference: string
  project: string | undefined
}

/**
 * Waits until the versions that the job has logged are in the store that this node shares with its run.
 * Returns the ID of that run, if its aggregator has answered.
 */
export function* awaitEarlierCalls(wanted: Wanted, journal: string): Generator<number, string | undefined> {
  const { reference, project } = wanted
  if (isSettled(wanted)) return undefined
  const timeout = Object.assign(new StallTimeout(reference), { state: NO_AGGREGATOR })
  let file: AnswerFile | undefined
  let run: string | undefined
  let needsRun: boolean | undefined
  try {
    file = new AnswerFile(journal)
    for (const ask = file.ask(reference, project); ; yield ANSWER_POLL_MS) {
      const answer = ask()
      run ??= answer?.run
      if (answer?.isAlone && !(needsRun ??= dependsOnRun(wanted))) break
      if (answer !== undefined && !answer.isProvisional) {
        if (answer.stalled) timeout.warn(answer.stalled)
        break
      }
      if (file.isOver || file.silentMs >= AGGREGATOR_ABSENT_MS) {
        timeout.warn(NO_AGGREGATOR.why)
        break
      }
      if (answer !== undefined) timeout.follow(answer, file)
      timeout.check()
    }
  } catch (error) {
    // The store is readable even if shared memory is full, or the aggregator cannot answer.
    timeout.warn(error instanceof RankzeroError ? timeout.state.why : messageOf(error))
  } finally {
    file?.close()
  }
  return run
}

/** Whether it asks for the newest version of a name that several runs have logged. */
function dependsOnRun({ parent, reference, project }: Wanted): boolean {
  let registry: Registry | undefined
  try {
    if (!isLatest(reference)) return false
    registry = openRegistry(parent, { make: false })
    const { name } = registry.scopeOf(reference, project)
    return new Set([...registry.runsOf([name]).values()].flat()).size > 1
  } catch {
    // The lookup that follows the wait reports the error, if it persists.
    return false
  } finally {
    registry?.close()
  }
}

/** Whether it names a complete version by number or digest. No pending call can change such a version. */
function isSettled({ parent, reference, project }: Wanted): boolean {
  let registry: Registry | undefined
  try {
    if (digestIn(reference) === undefined && typeof parseReference(reference).which !== 'number') return false
    registry = openRegistry(parent, { make: false })
    return registry.find(reference, project)?.state === 'complete'
  } catch {
    // The lookup that follows the wait reports the error, if it persists.
    return false
  } finally {
    registry?.close()
  }
}

/**
 * Lets the aggregator resolve a reference for a node that may not share the run's directory.
 * Returns the reference to look up in this node's store, or '' if the head node has no such version.
 * @throws RankzeroError UNAVAILABLE if that is unknown, or this node lacks the version; USAGE.
 */
export function* askHead(wanted: Wanted, journal: string): Generator<number, string> {
  const [{ parent, reference, project }, file] = [wanted, new AnswerFile(journal)]
  const timeout = Object.assign(new StallTimeout(reference), { state: NO_AGGREGATOR })
  let hasWarned = false
  try {
    for (let answer = file.ask(reference, project); ; timeout.check(), yield ARTIFACT_WAIT_MS) {
      const found = answer()
      if (found?.isProvisional) timeout.follow(found, file)
      const { version, content, warning, stalled } = found?.isProvisional ? {} : (found ?? {})
      if (stalled && !hasWarned) timeout.warn(stalled)
      hasWarned ||= stalled !== undefined
      if (version === null && warning)
        throw new RankzeroError('USAGE', warning, 'see rankzero artifacts list')
      if (version === null) return ''
      if (version !== undefined) {
        if (localContent({ ...wanted, reference: version }) === content) return version
        timeout.state = {
          why: `the head node has ${version}, but ${parent} on this node does not`,
          remedy: 'share the runs directory, store the runs in a bucket, or call use() only on the head node',
        }
      } else if (warning) {
        timeout.state = { why: warning, remedy: 'check the store on the head node' }
        answer = file.ask(reference, project)
      } else if (file.silentMs >= AGGREGATOR_ABSENT_MS && localContent(wanted) !== null) {
        // Rank 0 may call init() only after this rank has its data.
        if (dependsOnRun(wanted)) timeout.warn(NO_AGGREGATOR.why)
        return reference
      }
    }
  } finally {
    file.close()
  }
}

function localContent({ parent, reference, project }: Wanted): string | null {
  const registry = openRegistry(parent, { make: false })
  try {
    const version = registry.find(reference, project)
    return version && digestOfFiles(registry.files(version))
  } finally {
    registry.close()
  }
}
