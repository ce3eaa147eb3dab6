/**
 * Writes superseded/*.parquet: the points in points/ that do not count, for users of other Parquet readers.
 * rankzero never reads these files. Their schema is in docs/reference/parquet.md.
 *
 * The files cover disjoint ranges of steps, because whether a point counts depends only on the other points
 * of its step. A pass rewrites the files whose steps have changed. Steps without such points have no file.
 */
import type { DerivedFile, SectionKey } from '../derived/index.ts'
import { boundsOf, encodeParquet, type Repeat } from '../derived/parquet.ts'
import { changesSince, marksOf, type Marks } from '../query/charts/changes.ts'
import { covering, overlaps, union, without, type StepRange } from '../query/core-ranges.ts'
import { exclusionsIn, type Exclusion } from '../query/exclusions.ts'
import { historyIn, type History } from '../query/history.ts'
import { isAccepted } from '../state/membership/members.ts'
import type { Family, Member } from '../state/model.ts'
import { SUPERSEDED_FILE_POINTS, SUPERSEDED_RANGES_MAX, SUPERSEDED_READ_BYTES } from './limits.ts'
import type { Part, Pass } from './part.ts'

interface StepFile extends DerivedFile {
  steps: StepRange
}

interface Superseded {
  files: StepFile[]
  /** Has no rows. Readers fail on a glob that matches nothing. */
  empty: DerivedFile
  /** The `Marks` at the end of the pass, as JSON. */
  marks: DerivedFile
  outsiders: Outsider[]
}

/** A process whose records are in no launch, so `changesSince` does not know their steps. */
interface Outsider {
  instance: string
  isRejected: boolean
  steps: StepRange
}

const SUPERSEDED: SectionKey<Superseded> = { name: 'superseded', version: 3 }

export const supersededPart: Part<Superseded> = {
  key: SUPERSEDED,
  begin(pass, previous) {
    const logged = new Map<string, StepRange>()
    /** The steps of system metrics, for which `changesSince` would read the entries again. */
    const sampled = new Map<string, StepRange>()
    return {
      after(entry, batch) {
        if (entry.type === 'note' || batch === null) return
        const member = pass.state.roster.get(entry.instance)
        if (member === undefined || (member.rank !== null && !isOutsider(member))) return
        const ranges = isOutsider(member) ? logged : sampled
        for (const { steps } of batch.groups) widen(ranges, entry.instance, boundsOf(steps))
      },
      finish() {
        const { outsiders, changed } = followOutsiders(pass, previous?.outsiders ?? [], logged)
        return { ...update(pass, previous, changed, union([...sampled.values()])), outsiders }
      },
    }
  },
}

const isOutsider = (member: Member): boolean =>
  !isAccepted(member) || (member.rank !== null && member.launch === null)

function widen(ranges: Map<string, StepRange>, instance: string, [first, last]: StepRange): void {
  const known = ranges.get(instance) ?? [first, last]
  ranges.set(instance, [Math.min(known[0], first), Math.max(known[1], last)])
}

/** Their new steps have changed, and all steps of those that were rejected or accepted in this pass. */
function followOutsiders(
  { state }: Pass,
  before: readonly Outsider[],
  logged: ReadonlyMap<string, StepRange>,
): { outsiders: Outsider[]; changed: StepRange[] } {
  const all = new Map(logged)
  const changed = [...logged.values()]
  for (const { instance, isRejected, steps } of before) {
    const member = state.roster.get(instance)!
    widen(all, instance, steps)
    if (!isOutsider(member) || isRejected !== (member.state === 'rank-conflict')) changed.push(steps)
  }
  const outsiders = [...all].flatMap(([instance, steps]) => {
    const member = state.roster.get(instance)!
    return isOutsider(member) ? [{ instance, isRejected: member.state === 'rank-conflict', steps }] : []
  })
  return { outsiders, changed }
}

function update(
  pass: Pass,
  previous: Superseded | null,
  alsoChanged: readonly StepRange[],
  sampled: readonly StepRange[],
): Omit<Superseded, 'outsiders'> {
  const history = historyIn(pass.state)
  const changes = changesSince(pass.ledger, previous && readMarks(pass, previous.marks), history)
  const families = [...history.metrics.families, ...history.systems.families]
  const listed = previous?.files.map(({ steps }) => steps) ?? []
  const changedIn = (family: Family): StepRange[] => {
    const isSystem = history.systems.families.has(family)
    const all = union([...(isSystem ? sampled : changes(family)), ...alsoChanged])
    const plain = pass.plain.rangesOf(family)
    if (plain.length === 0) return all
    // Below, the steps of the other families would join the few that are left into one long range.
    const rest = covering(all, SUPERSEDED_RANGES_MAX).flatMap((range) => without(range, plain))
    return rest.filter((range) => overlaps(listed, range) || hasExclusions(pass, history, family, range))
  }
  const changed = new Map(families.map((family) => [family, changedIn(family)]))
  const dirty = covering([...changed.values()].flat(), SUPERSEDED_RANGES_MAX)
  const outdated = listed.filter((steps) => overlaps(dirty, steps))
  const files = previous?.files.filter(({ steps }) => !overlaps(dirty, steps)) ?? []
  for (const range of union([...dirty, ...outdated])) {
    // Outside the old files, a family that has not changed has nothing to list.
    const wanted = families.filter((one) => overlaps(outdated, range) || overlaps(changed.get(one)!, range))
    for (const exclusions of exclusionsIn(pass.ledger, history, wanted, range, SUPERSEDED_READ_BYTES)) {
      for (const steps of fileRanges(exclusions)) {
        const name = `superseded/${String(steps[0]).padStart(16, '0')}.parquet`
        files.push({ ...pass.write(name, encode(exclusions, steps)), steps })
      }
    }
  }
  return {
    files,
    empty: previous?.empty ?? pass.write('superseded/empty.parquet', encode([], [0, 0])),
    marks: pass.write(
      `derived/superseded-${history.pos}.json`,
      Buffer.from(JSON.stringify(marksOf(history))),
    ),
  }
}

function hasExclusions({ ledger }: Pass, history: History, family: Family, range: StepRange): boolean {
  for (const found of exclusionsIn(ledger, history, [family], range, SUPERSEDED_READ_BYTES)) {
    if (found.length > 0) return true
  }
  return false
}

const readMarks = (pass: Pass, file: DerivedFile): Marks =>
  JSON.parse(Buffer.from(pass.read(file)).toString()) as Marks

/** Cuts the steps of the exclusions into ranges of about `SUPERSEDED_FILE_POINTS` points. */
function fileRanges(exclusions: readonly Exclusion[]): StepRange[] {
  const points = new Map<number, number>()
  for (const { metrics, steps } of exclusions) {
    for (const step of steps) points.set(step, (points.get(step) ?? 0) + metrics.length)
  }
  const ranges: [number, number][] = []
  let filled = Infinity
  for (const step of Float64Array.from(points.keys()).sort()) {
    if (filled >= SUPERSEDED_FILE_POINTS) {
      ranges.push([step, step])
      filled = 0
    }
    ranges.at(-1)![1] = step
    filled += points.get(step)!
  }
  return ranges
}

/** Rows are grouped by process and metric, so that texts repeat and numbers ascend: both encode to little. */
function encode(exclusions: readonly Exclusion[], [first, last]: StepRange): Uint8Array {
  const blocks = exclusions.flatMap(({ metrics, member, steps, seqs }) => {
    const [from, to] = [
      steps.findIndex((step) => step >= first),
      steps.findLastIndex((step) => step <= last) + 1,
    ]
    if (from < 0 || from >= to) return []
    const numbers = { steps: steps.slice(from, to), seqs: seqs.slice(from, to) }
    return metrics.map(({ name }) => ({ name, member, ...numbers }))
  })
  const rows = blocks.reduce((sum, { steps }) => sum + steps.length, 0)
  const joined = (key: 'steps' | 'seqs'): Float64Array => {
    const all = new Float64Array(rows)
    let at = 0
    for (const block of blocks) {
      all.set(block[key], at)
      at += block[key].length
    }
    return all
  }
  const repeated = (text: (block: (typeof blocks)[number]) => string): Repeat<string>[] =>
    blocks.map((block) => [text(block), block.steps.length])
  const reasons = repeated(({ member }) => (member.state === 'rank-conflict' ? member.state : 'superseded'))
  return encodeParquet(rows, [
    { name: 'metric', type: 'string', repeats: repeated(({ name }) => name) },
    { name: 'instance', type: 'string', repeats: repeated(({ member }) => member.instance) },
    { name: 'seq', type: 'integer', values: joined('seqs') },
    { name: 'step', type: 'integer', values: joined('steps') },
    { name: 'reason', type: 'string', repeats: reasons },
  ])
}
