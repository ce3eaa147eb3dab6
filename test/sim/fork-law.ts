/**
 * A fork has the rows of its parent, rewound to the same point, and then its own. The oracle gets the writers
 * of all ancestors, as far as each was stored when its fork began, with a rewind between the generations.
 */
import { Kind } from '../../lib/record/index.ts'
import type { ForkBody } from '../../lib/state/types.ts'
import { originOf, Sender } from '../state/sender.ts'
import { expectedOf, type Writer } from './oracle.ts'
import type { Scenario } from './scenario.ts'
import { LedgerFile } from './seams/ledger.ts'
import { Violation } from './world.ts'

const LAW = 'a fork says what it lacks'
/** More than any run has. */
const LAUNCHES = 1000

export interface Lineage {
  writers: Writer[]
  /** How many ancestors the run has. */
  depth: number
  /** A fork copies no replaced points, so a fork of it at an older state cannot bring them back. */
  absent: Set<string>
}

const forkOf = ({ entries }: LedgerFile): ForkBody | undefined =>
  entries.flatMap((one) => (one.type === 'note' && one.kind === 'fork' ? [one.body as ForkBody] : [])).at(-1)

/** Null if a copy is incomplete, which the run must then have reported. */
export function lineageOf(
  file: LedgerFile,
  scenario: Scenario,
  writersOf: (file: LedgerFile) => Writer[],
): Lineage | null {
  const [fork, own] = [forkOf(file), writersOf(file)]
  if (fork === undefined) return { writers: own, depth: 0, absent: new Set() }
  if (fork.state === 'copying') return null
  const parent = parentOf(fork, scenario)
  const before = lineageOf(parent, scenario, writersOf)
  if (fork.state === 'failed') {
    const isUnreadable = scenario.plan.faults.some(({ knob }) => knob === 'disk-fails')
    if (isUnreadable || before === null || !hasState(before, fork)) return null
    throw new Violation(LAW, `${file.path} has no reason to fail: ${fork.error}`)
  }
  const isUnmerged = before?.writers.some(isUnplaced) === true
  const isShort = before === null || isUnmerged || !hasState(before, fork)
  if (isShort && !fork.warnings?.some((line) => line.includes('lacks'))) {
    throw new Violation(LAW, `${file.path} has only a part of its history: ${JSON.stringify(fork)}`)
  }
  if (before === null || isUnmerged) return null
  const depth = before.depth + 1
  const later = own.map((one) => ({
    ...one,
    launch: one.launch === null ? null : one.launch + depth * LAUNCHES,
  }))
  const inherited = [...before.writers, rewindTo(fork, depth)]
  const absent = new Set([...before.absent, ...expectedOf(inherited, before.absent).replaced])
  return { writers: [...inherited, ...later], depth, absent }
}

/** Every job that asks for a fork gets one, and its copy ends. */
export function forksAreMade({ jobs, laws }: Scenario, storedOpen: (file: LedgerFile) => boolean): void {
  for (const { plan, meetings } of jobs) {
    const file = laws.ledgers.find(({ meta }) => meetings.has(meta['meeting'] ?? ''))
    if (plan.fork === undefined || file === undefined || !storedOpen(file)) continue
    const state = forkOf(file)?.state ?? 'not begun'
    if (state !== 'complete' && state !== 'failed') throw new Violation(LAW, `${file.path} is ${state}`)
  }
}

function parentOf({ dir, pos }: ForkBody, { laws }: Scenario): LedgerFile {
  const whole = laws.ledgers.find(({ path }) => path.startsWith(`${dir}/`))!
  const part = new LedgerFile(whole.id, whole.path)
  for (const entry of whole.entries.slice(0, pos)) part.entries.push(entry)
  return part
}

const isUnplaced = ({ sender, launch, isRejected }: Writer): boolean =>
  launch === null && !isRejected && sender.logged > 0

const hasState = ({ writers }: Lineage, { at }: ForkBody): boolean =>
  at === undefined ||
  writers.some(
    ({ sender, launch }) =>
      launch !== null &&
      sender.records.some(
        (one) => one.kind === Kind.checkpoint && (one.body as { state: string }).state === at,
      ),
  )

function rewindTo({ step, at }: ForkBody, depth: number): Writer {
  const sender = new Sender(originOf(`${depth}`.padStart(32, 'f'), -1))
  sender.say(Kind.resume, at === undefined ? { step: step - 1 } : { state: at })
  return { sender, role: 'default', launch: depth * LAUNCHES - 1, isRejected: false, offset: 0 }
}
