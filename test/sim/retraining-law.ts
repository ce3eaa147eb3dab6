/**
 * Launches that retrain steps without a call. Whether one counts as such depends on the order of arrival, and
 * test/lineage judges that. Here, each tail that it abandons must follow a step that it has logged again.
 */
import { applyMissingCuts } from '../../lib/query/rewind/index.ts'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import type { Rewind } from '../../lib/state/model.ts'
import { finish } from '../state/desk.ts'
import { OPTIONS } from '../state/snapshot-law.ts'
import type { Writer } from './oracle.ts'
import { readLedger, type LedgerFile } from './seams/ledger.ts'
import { Violation } from './world.ts'

/** The last step that it keeps of each metric. All passes have the same limit. */
function limitsOf(state: State, { resolved }: Rewind): [metric: string, step: number][] {
  const { list } = state.inside().metrics
  return (resolved?.timed ?? []).flatMap(({ metrics, limits: [limits] }) =>
    metrics
      .flatMap(([from, to]) => (limits === undefined ? [] : list.slice(from, to + 1)))
      .map(({ name }): [string, number] => [name, limits!.triples[2]!]),
  )
}

function hasSecondStep({ sender }: Writer, metric: string, step: number): boolean {
  const steps = sender.records.flatMap((record) =>
    record.kind === Kind.values && sender.layouts[record.layout]!.includes(metric) ? [record.step] : [],
  )
  return steps.includes(step) && steps[0]! < step
}

/** Gives the writers of such launches their `retrained`. */
export function withRetraining(file: LedgerFile, writers: Writer[]): Writer[] {
  const state = new State({ ...OPTIONS, values: false })
  for (const entry of file.entries) state.apply(entry)
  finish(applyMissingCuts(readLedger(file), state))
  for (const rewind of [...state.timeline.rewinds.values()].flat()) {
    if (rewind.rule !== 'inferred') continue
    const own = writers.filter(({ sender }) =>
      rewind.launch.members.some((one) => one.instance === sender.instance),
    )
    const retrained = new Map(limitsOf(state, rewind))
    for (const [metric, step] of retrained) {
      if (own.some((one) => hasSecondStep(one, metric, step))) continue
      throw new Violation(
        'only retraining abandons a tail',
        `${file.path}: ${metric} is cut after step ${step}`,
      )
    }
    for (const writer of own) writer.retrained = retrained
  }
  return writers
}
