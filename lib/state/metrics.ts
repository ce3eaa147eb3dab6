/**
 * Names to metrics, name lists to shapes, and the partition of metrics into families (see model.ts).
 *
 * In: the layouts of instances and the views they declare, in ledger order. Out: the same objects on every
 * replay.
 * Invariants: a metric is in exactly one family; the metrics of a family occur in the same shapes; families
 * only split, and have at most twice FAMILY_SHAPES_MAX shapes and two more.
 */
import { present } from '../base/assert.ts'
import {
  FAMILY_SHAPES_MAX, SNAPSHOT_METRICS_MAX, SNAPSHOT_METRICS_MIN, SNAPSHOT_VALUES_MAX,
} from './limits.ts'
import {
  BESTS, DEFAULT_ROLE, REDUCES, SUMMARY_KINDS, type Best, type Reduce, type SummaryKind,
} from '../record/index.ts'
import { GlobMap } from '../record/glob.ts'
import { isAutomatic } from './rewinds/axes.ts'
import { BlockTable } from './rows/block-table.ts'
import { Declared } from './declared.ts'
import {
  addDefault,
  defaultViewOf,
  hasClosedRows,
  isMergedByOtherLaunch,
  type DefaultReductions,
} from './rows/default-reductions.ts'
import { MergeRules } from './rows/merge-rules.ts'
import { keepsValues, OverDimensions, reductionOf } from './rows/mesh.ts'
import type { CallShape, Family, Member, Metric, Shape, SplitShape } from './model.ts'
import type { View } from './rows/reduce.ts'
import { roleOf } from './membership/roles.ts'
import { StepSet } from './steps.ts'

/** As a `stepMetric`, it selects the step, as in W&B. */
const STEP_AXIS = '_step'

/** The metrics of one role, and what its ranks declared about them. */
interface Scope {
  byName: Map<string, Metric>
  byNames: Map<string, CallShape>
  reduces: Declared<Reduce>
  /** By metric name. */
  defaults: Map<string, DefaultReductions>
  overs: OverDimensions
  bests: Declared<Best>
  summaries: Declared<SummaryKind[]>
  stepMetrics: Declared<string>
  /** Every name that was ever declared as an x axis. */
  axes: Set<string>
}

export class Metrics {
  /** How many keep their newest row. Null: as many as status.json has room for. */
  shownMax: number | null = null
  readonly list: Metric[] = []
  readonly families = new Set<Family>()
  readonly shapes: Shape[] = []
  readonly merges = new MergeRules()
  private readonly scopes = new Map<string, Scope>()
  private readonly firsts = new Map<string, Metric>()
  /** What `settle` has yet to look at. */
  private readonly redefined: Metric[] = []
  private newPatterns: GlobMap<true> | null = null
  /** Some metric has one, or will. */
  hasBests = false
  hasSummaryKinds = false
  /** Whether any role has declared an x axis. */
  hasStepMetrics = false

  /** Without a role: the metric of the role that was first to use the name. */
  get(name: string, role?: string): Metric | undefined {
    return role === undefined ? this.firsts.get(name) : this.scopes.get(role)?.byName.get(name)
  }

  /** The shape of these names in this order; equal lists of instances of one role share it. */
  shape(names: readonly string[], worldSize = 1, role = DEFAULT_ROLE): CallShape {
    const { byName, byNames } = this.scope(role)
    const key = JSON.stringify(names)
    const known = byNames.get(key)
    if (known !== undefined) return known
    const fresh = newFamily(role)
    const fitting =
      Math.min(SNAPSHOT_METRICS_MAX, Math.max(SNAPSHOT_METRICS_MIN, SNAPSHOT_VALUES_MAX / worldSize))
    const metrics = names.map((name) => byName.get(name) ?? this.add(name, fresh, fitting))
    if (fresh.metrics.length > 0) this.families.add(fresh)
    const touched = Map.groupBy(new Set(metrics), ({ family }) => family)
    const families = Array.from(touched, ([family, part]) => this.split(family, part))
    // One name has nothing to split.
    const isCrowded = metrics.length > 1 && families.some(({ shapes }) => shapes.length >= FAMILY_SHAPES_MAX)
    const shape = isCrowded ? this.splitShape(metrics, families) : this.addShape(metrics, families, false)
    byNames.set(key, shape)
    return shape
  }

  private addShape(metrics: Metric[], families: readonly Family[], isPart: boolean): Shape {
    const shape: Shape = {
      metrics, column: new Map(metrics.map((metric, column) => [metric, column])), families: [],
      sealedTop: -1, ranks: [], tracks: [], ordered: null, blocks: new BlockTable(), launches: new Map(),
      isAutomatic: isAutomatic({ metrics }), isPart, records: 0,
    }
    for (const family of families) join(family, shape)
    this.shapes.push(shape)
    return shape
  }

  private splitShape(metrics: Metric[], families: readonly Family[]): SplitShape {
    const parts: Shape[] = []
    for (const family of families) {
      // A family that keeps losing metrics would need a new part each time.
      if (family.shapes.length >= 2 * FAMILY_SHAPES_MAX && partOf(family) === undefined) {
        for (const metric of family.metrics.slice(1)) parts.push(this.part(this.cutOff(family, [metric])))
        family.metrics = family.metrics.slice(0, 1)
      }
      parts.push(this.part(family))
    }
    const places = new Map(metrics.map((metric, column) => [metric, column]))
    const columns = parts.flatMap((part) =>
      part.metrics.map((metric) => present(places.get(metric), 'a part has metrics of its shape')))
    // An array that was filled by `push` has spare room, and a run may have very many of these.
    return { metrics, isAutomatic: isAutomatic({ metrics }), parts: [...parts], columns }
  }

  private part(family: Family): Shape {
    return partOf(family) ?? this.addShape([...family.metrics], [family], true)
  }

  /** Applies `shownMax` to the known metrics too. False: one to be shown has not kept its newest row. */
  showOnly(shownMax: number | null): boolean {
    this.shownMax = shownMax
    for (const metric of this.list) {
      const isWanted = shownMax === null ? metric.fitsStatus : metric.id < shownMax
      if (isWanted && !metric.shown) return false
      metric.shown = isWanted
      if (!isWanted) metric.newest = null
    }
    return true
  }

  /** The family of exactly these metrics of one family: itself, or a part cut off. */
  split(family: Family, part: readonly Metric[]): Family {
    if (part.length === family.metrics.length) return family
    const members = new Set(part)
    const cut = this.cutOff(family, family.metrics.filter((metric) => members.has(metric)))
    family.metrics = family.metrics.filter((metric) => !members.has(metric))
    return cut
  }

  /** A copy of the family for these metrics. The caller removes them from it. */
  private cutOff(family: Family, metrics: Metric[]): Family {
    const cut = newFamily(family.role)
    cut.metrics = metrics
    for (const metric of cut.metrics) metric.family = cut
    cut.sealed = family.sealed.copy()
    for (const shape of family.shapes) {
      join(cut, shape)
      for (const block of shape.blocks.values()) if (!cut.sealed.has(block.step)) block.open++
    }
    cut.amended = family.amended.copy()
    cut.firstAt = family.firstAt
    cut.cuts = family.cuts
    cut.restored = family.restored
    if (family.unordered) cut.unordered = family.unordered
    for (const [step, row] of family.held ?? []) {
      cut.held = (cut.held ?? new Map()).set(step, { ...row, late: [...row.late] })
    }
    this.families.add(cut)
    return cut
  }

  /** Takes the body of a `define` record, except `merge`. Call `settle` afterwards. */
  declare(member: Member, seq: number, body: Record<string, unknown>): void {
    const { metric: glob, reduce, over, best, stepMetric, defaultReduce, summary } = body
    if (typeof glob !== 'string') return
    if (REDUCES.includes(defaultReduce as Reduce)) this.declareDefault(member, glob, defaultReduce as Reduce)
    const scope = this.scope(roleOf(member.unpack().origin))
    const { byName, reduces, overs, bests, stepMetrics, axes } = scope
    if (typeof stepMetric === 'string' && stepMetrics.declare(member, seq, glob, stepMetric)) {
      axes.add(stepMetric)
      this.hasStepMetrics = true
    }
    const isView = REDUCES.includes(reduce as Reduce)
      && reduces.declare(member, seq, glob, reduce as Reduce)
    const isOver = REDUCES.includes(reduce as Reduce) && overs.declare(member, seq, glob, over)
    const isBest = BESTS.includes(best as Best) && bests.declare(member, seq, glob, best as Best)
    this.hasBests ||= isBest
    const kinds = Array.isArray(summary) ? SUMMARY_KINDS.filter((kind) => summary.includes(kind)) : null
    const isSummary = kinds !== null && scope.summaries.declare(member, seq, glob, kinds)
    this.hasSummaryKinds ||= isSummary && kinds.length > 0
    if (!isView && !isOver && !isBest && !isSummary && body['rate'] !== true) return
    const exact = byName.get(glob)
    if (glob.includes('*')) this.newPatterns = (this.newPatterns ?? new GlobMap<true>()).set(glob, true)
    else if (exact !== undefined) this.redefined.push(exact)
  }

  /**
   * Applies the definitions of a batch to the known metrics, so that many patterns take one pass over them.
   * Returns those that may have changed.
   */
  settle(): Metric[] {
    const { newPatterns } = this
    const matched = newPatterns === null ? [] : this.list.filter(({ name }) => newPatterns.find(name))
    const changed = this.redefined.splice(0).concat(matched)
    this.newPatterns = null
    for (const metric of changed) {
      const { reduce: oldView, how } = metric
      metric.reduce = null
      metric.how = undefined
      // What was the best row by another measure says nothing.
      if (metric.best === null) continue
      if (!keepsValues(oldView, this.viewOf(metric)) || this.bestOf(metric) !== how) metric.best = null
    }
    return changed
  }

  private declareDefault(member: Member, name: string, reduce: Reduce): void {
    const scope = this.scope(roleOf(member.unpack().origin))
    const metric = scope.byName.get(name)
    const defaults = scope.defaults.get(name) ?? []
    // The run began without a default, as in earlier builds, so its curve continues with the mean.
    if (defaults.length === 0 && metric !== undefined && isMergedByOtherLaunch(metric, member.launch)) return
    const before = metric === undefined ? null : reductionOf(this.viewOf(metric), member)
    if (!addDefault(defaults, member, reduce)) return
    scope.defaults.set(name, defaults)
    if (metric === undefined) return
    metric.reduce = null
    const isChanged = reductionOf(this.viewOf(metric), member) !== before
    if (isChanged && hasClosedRows(metric, member.launch)) metric.best = null
  }

  /** The declared view of a metric; mean when nobody said any. */
  viewOf(metric: Metric): View {
    if (metric.reduce !== null) return metric.reduce
    const { name, role } = metric
    const { defaults } = this.scope(role)
    return metric.reduce = this.definedViewOf(name, role) ?? defaultViewOf(defaults.get(name))
  }

  /** What `define(reduce=)` has set for a name, which need not be logged. */
  definedViewOf(name: string, role: string): View | null {
    const scope = this.scopes.get(role)
    const defined = scope?.reduces.of(name) ?? null
    return scope === undefined || defined === null ? null : scope.overs.viewOf(name, defined)
  }

  /** The statistics of its rows that the run's summary shows. */
  summaryKindsOf({ name, role }: Metric): readonly SummaryKind[] {
    return (this.hasSummaryKinds ? this.scope(role).summaries.of(name) : null) ?? []
  }

  /** Which of its rows is the best; null: nobody asked. */
  bestOf(metric: Metric): Best | null {
    if (metric.how === undefined) metric.how = this.scope(metric.role).bests.of(metric.name)
    return metric.how
  }

  /** The name of its x axis; null for the step. A pattern such as `*` may match the axis itself. */
  stepMetricOf({ name, role }: Metric): string | null {
    const axis = this.scope(role).stepMetrics.of(name)
    return axis === name || axis === STEP_AXIS ? null : axis
  }

  isAxis({ name, role }: Pick<Metric, 'name' | 'role'>): boolean {
    return this.scope(role).axes.has(name)
  }

  private scope(role: string): Scope {
    const scope = this.scopes.get(role) ?? {
      byName: new Map(), byNames: new Map(), reduces: new Declared(), overs: new OverDimensions(),
      bests: new Declared(), stepMetrics: new Declared(), defaults: new Map(), axes: new Set(),
      summaries: new Declared(),
    }
    this.scopes.set(role, scope)
    return scope
  }

  private add(name: string, family: Family, fitting: number): Metric {
    const id = this.list.length
    const metric: Metric = {
      id, name, role: family.role, family, newest: null, shown: id < (this.shownMax ?? fitting),
      fitsStatus: id < fitting, reduce: null, how: undefined, best: null, isBestKnown: true,
    }
    family.metrics.push(metric)
    this.list.push(metric)
    this.scope(family.role).byName.set(name, metric)
    if (!this.firsts.has(name)) this.firsts.set(name, metric)
    return metric
  }
}

function newFamily(role: string): Family {
  return {
    role, metrics: [], shapes: [], sealed: new StepSet(), amended: new StepSet(), firstAt: Infinity,
    cuts: null, restored: null,
  }
}

/** The part that has exactly the family's metrics. Each of its shapes has at least those. */
function partOf({ shapes, metrics }: Family): Shape | undefined {
  return shapes.findLast((shape) => shape.isPart && shape.metrics.length === metrics.length)
}

function join(family: Family, shape: Shape): void {
  family.shapes.push(shape)
  shape.families.push(family)
  shape.sealedTop = Math.max(shape.sealedTop, family.sealed.top)
}
