/**
 * Room state: the model of a run, all that the aggregator knows, derived from ledger entries in order. Pure.
 *
 * In: entries (`apply`), and the time as an argument of what asks for decisions. Out: notes to append, views.
 * Invariants: `apply` is the only way in, live and on replay, so both agree bit for bit; asking changes
 * nothing. Beats are soft state: they bear on a decision, and the decision is a note.
 * It talks to nobody (lib/aggregator does), and keeps no values of sealed rows (lib/query reads them).
 */
import { messageOf, RankzeroError } from '../base/errors.ts'
import { WORLD_SIZE_MAX } from '../base/limits.ts'
import { AMEND_AFTER_MS, AMEND_ROWS_MAX, DAMAGES_MAX } from './limits.ts'
import type { Origin } from '../record/index.ts'
import type { LoggedNonfinite } from '../record/nonfinite.ts'
import type { HealthStatus, MetricStatus, NodeStatus, ParamStatus } from '../record/run-status.ts'
import { Alerts } from './metadata/alerts.ts'
import { Archives } from './membership/archive.ts'
import { Artifacts } from './metadata/artifacts.ts'
import { closeRows } from './rows/close-rows.ts'
import { releaseRows, releasesAll } from './rows/held-rows.ts'
import { markUnordered, repeatsDue } from './rows/unordered.ts'
import { admit } from './accounting/admission.ts'
import { booksOf } from './accounting/books.ts'
import { dropFinishedCalls, newCallLogs, takeCalls } from './calls/call-logs.ts'
import { addWaiting, dropStoredWaiting, durableSeq } from './calls/waiting.ts'
import { applyNote, newStanding, type Standing } from './accounting/delivered.ts'
import { EventLog } from './metadata/event-log.ts'
import { Findings } from './metadata/findings.ts'
import { Health, type HealthFacts } from './membership/health.ts'
import { isAccepted, isInherited, Members, renewCurrent, revive } from './membership/members.ts'
import { Merge, groupsToMerge } from './rows/merge.ts'
import { familiesOf } from './metric-ranges.ts'
import { Metrics } from './metrics.ts'
import { isOver, type Family, type Member } from './model.ts'
import { applySkip, noteLast, noteStored } from './membership/last-record.ts'
import { Params } from './metadata/params.ts'
import { takeLayout, takePayloads, type PayloadTargets } from './take-payloads.ts'
import { Present } from './membership/present.ts'
import { PoolRanks } from './membership/roles.ts'
import { Rates } from './rows/rates.ts'
import { Repeats } from './rows/repeats.ts'
import { markRestored } from './rows/restored.ts'
import { RowStream, type TakeRows } from './rows/row-stream.ts'
import type { CometView } from './metadata/comet-view.ts'
import { RunMetadata } from './metadata/run-metadata.ts'
import { summaryOf } from './metadata/run-summary.ts'
import { SavedSteps } from './metadata/saved-steps.ts'
import { sealsAll, sealsDue } from './rows/seal.ts'
import { Summaries } from './rows/summaries.ts'
import { RowWarnings } from './rows/warnings.ts'
import { Systems } from './metadata/system-metrics.ts'
import { isAutomaticMetric } from './rewinds/axes.ts'
import { Timeline, type Surroundings } from './rewinds/timeline.ts'
import type {
  Batch, BeatFacts, Cut, EndedBody, Entry, EventView, InstanceBooks, MemberView, NoteDraft, Notes,
  SealBody, StateOptions,
} from './types.ts'
import { memberView, metricView } from './views.ts'

export class State {
  /** Position of the last entry applied. */
  pos = 0
  /** Times of the first and of the newest entry (ms since the epoch); 0 while there is none. */
  firstAt = 0
  latestAt = 0
  /** Time of the last `session` note if the run has ended, else null. */
  endedAt: number | null = null
  /** Of the last `term` note. */
  term = 0
  /** Known instances that an agent has announced again, and whose end it will report. Not in the ledger. */
  readonly reannounced = new Set<string>()
  /** Hosts that have had the head. */
  readonly heads = new Set<string>()
  /** The `session` notes, merged field by field. */
  session: Readonly<Record<string, unknown>> = {}
  readonly eventLog = new EventLog()
  readonly findings = new Findings()
  readonly alerts = new Alerts()
  readonly present = new Present()
  /** How each backend that rows are sent to stands. */
  readonly standings = new Map<string, Standing>()
  /** Ledgers of this run that could not be read and were set aside, in order. */
  readonly aside: Notes['aside'][] = []
  /** Where the run was continued from an incomplete ledger. */
  readonly gaps: Notes['gap'][] = []
  /** What of the ledger is damaged, as far as DAMAGES_MAX; the rest is counted. */
  readonly damages: string[] = []
  damageCount = 0
  /** Null unless the run is a fork. */
  fork: Notes['fork'] | null = null
  overwrites: Notes['overwrites'] = { revision: '' }
  readonly rowWarnings = new RowWarnings()
  readonly runMetadata = new RunMetadata((instance) => this.roster.get(instance))
  readonly roster = new Members()
  readonly archives = new Archives(this.roster)
  readonly artifacts = new Artifacts(this.roster)
  readonly calls = newCallLogs()
  readonly savedSteps = new SavedSteps()
  /** Null unless the run has the labels of the Comet drop-in. */
  comet: CometView | null = null
  /** The run had values before a drop-in's first labels. */
  ignoresLabels = false
  readonly options: StateOptions
  private readonly catalogue = new Metrics()
  readonly timeline = new Timeline(this.roster)
  readonly summaries = new Summaries(this.catalogue)
  readonly rates = new Rates(this.catalogue)
  private readonly repeats = new Repeats(this.catalogue.merges)
  private readonly merge: Merge
  /** Of the entry that is being applied. */
  private at = 0
  /** The highest closed step of each family when it was rewound, until a higher one closes. */
  private readonly rewoundTops = new Map<Family, number>()
  private readonly collapsed = new Params()
  private readonly wellbeing = new Health()
  private readonly poolRanks = new PoolRanks(this.roster.roles)
  private readonly systems = new Systems()
  private readonly stream: RowStream | null
  /** When this aggregator first listened: no wait counts the time that it was not there. */
  private woke: number | null = null

  /** `rows` takes the rows as they close; without it none are looked at. */
  constructor(options: StateOptions, rows?: TakeRows) {
    this.options = options
    this.merge = new Merge(this.roster, this.timeline, this.summaries, this.repeats, options.values)
    this.stream = rows === undefined ? null : new RowStream(this.merge, rows)
  }

  /** In order of pos, once durable. `decoded` spares the work when the caller has read the blob anyway. */
  apply(entry: Entry, decoded?: Batch): void {
    this.pos = this.summaries.pos = this.rates.pos = this.timeline.pos = entry.pos
    this.at = entry.at
    this.firstAt ||= entry.at
    if (entry.at > this.latestAt) this.latestAt = entry.at
    if (entry.type === 'batch') return this.batch(entry, decoded)
    try {
      this.note(entry)
    } catch (cause) {
      // Of a ledger that the disk has changed: what it decided cannot be known any more.
      throw new RankzeroError('DAMAGED', `entry ${entry.pos} of the ledger, ${entry.kind}, cannot be read: `
        + messageOf(cause), 'check the disk; earlier entries are intact', { cause })
    }
  }

  private note(entry: Extract<Entry, { type: 'note' }>): void {
    const body = entry.body as never
    switch (entry.kind as keyof Notes) {
      case 'joined': return this.joined(body, entry.at)
      case 'conflict': return this.conflict(body)
      case 'heir': return this.heir(body)
      case 'launch': return this.launch(body)
      case 'summary': return this.summaries.apply(body, this.roster.list)
      case 'cut': return this.cut(body)
      case 'retraining': return this.timeline.retraining(body, this.surroundings())
      case 'skip': return applySkip(this.roster, body)
      case 'ended': return this.ended(body)
      case 'waiting': return addWaiting(this.roster, body, entry.pos)
      case 'seal': return this.seal(body, entry.at)
      case 'release': return this.releaseRows(body, entry.at)
      case 'amend': return this.amend(entry.at)
      case 'repeat': return this.repeat(body, entry.at)
      case 'outbox': return applyNote(this.standing((body as Notes['outbox']).backend), body)
      case 'event': return this.eventLog.event(body)
      case 'finding': return this.findings.take(body)
      case 'totals': {
        const { detector, totals } = body as Notes['totals']
        this.findings.totals.set(detector, totals)
        return
      }
      case 'session':
        this.session = { ...this.session, ...this.eventLog.session(body as Notes['session']) }
        this.endedAt = this.session['state'] === 'ended' ? entry.at : null
        if (this.endedAt !== null) this.runEnded(body, entry.at)
        return
      case 'overwrites': this.overwrites = body; return
      case 'row-reports': return this.rowWarnings.add(body as Notes['row-reports'])
      case 'comet-writer': return this.comet?.chooseWriter(this.roster, body)
      case 'fork': this.fork = body; return
      case 'aside': this.aside.push(body); return
      case 'gap': this.gaps.push(body); return
      case 'part': return this.artifacts.stored(body)
      case 'version':
        this.savedSteps.saved(body, this.artifacts.callsOf((body as Notes['version']).key))
        return this.artifacts.committed(body)
      case 'lost-versions': return void (this.artifacts.lost = (body as Notes['lost-versions']).ids)
      case 'damaged': return this.damaged((body as Notes['damaged']).what)
      case 'term': {
        const { term, host } = body as Notes['term']
        this.term = term
        this.present.opened(body)
        if (host !== undefined) this.roster.servedBy(host)
        if (host !== undefined) this.heads.add(host)
      }
    }
  }

  /** What to append for an instance of a HELLO; nothing if it is known. Apply it before the first batch. */
  join(
    origin: Origin, first: number, now: number,
    known: Partial<Pick<Notes['joined'], 'ledgerBefore' | 'offset' | 'blur' | 'layouts' | 'rank'>>
      & { legacy?: boolean | undefined } = {},
  ): NoteDraft[] {
    this.woke ??= now
    if (this.roster.get(origin.instance) !== undefined) {
      this.reannounced.add(origin.instance)
      return []
    }
    const { ledgerBefore = null, offset = 0, rank, legacy = false, ...more } = known
    const body = {
      origin, first, ledgerBefore, offset, ...more, ...this.poolRanks.assign(origin),
      ...rank !== undefined && { rank }, ...!legacy && { launches: true as const },
      recounts: true as const,
    }
    return [{ type: 'note', at: now, kind: 'joined', body }]
  }

  /** `sentAt`: by the agent's clock, in which a beat may be old when it comes. */
  heard(beats: readonly BeatFacts[], now: number, sentAt = Infinity): void {
    for (const beat of beats) this.roster.heard(beat, now, sentAt)
  }

  /**
   * What is due now: verdicts on rivals, seals. Append, then apply; asked again before that it says the same.
   */
  decide(now: number): NoteDraft[] {
    this.woke ??= now
    const { options, woke, roster: members, catalogue: metrics } = this
    const openBytes = this.openRowsBytes()
    const verdicts = members.verdicts(now, woke, false)
    const { launches } = this.timeline
    if (verdicts.length === 0 && options.relayed !== true) {
      verdicts.push(...launches.verdicts(now, woke, false))
    }
    // Trackers must not get the steps after a rewind before the rewind itself.
    if (this.timeline.awaitsCut) return verdicts
    const { repeats } = this
    const seals = sealsDue({ members, launches, metrics, repeats, options, openBytes, now, woke })
    const { amended, amendedAt } = this.merge
    const due = amended >= AMEND_ROWS_MAX || now - Math.max(amendedAt, woke) >= AMEND_AFTER_MS
    const amends = this.rates.delaysAmends ? [] : this.amends(now)
    if (seals.length > 0 && this.passesRewind()) return [...verdicts, ...amends, ...seals]
    const again = options.ascends === true ? repeatsDue(metrics, now, false) : []
    return [...verdicts, ...seals, ...due ? amends : [], ...again]
  }

  /**
   * The last decisions. Append, apply, and ask again until it returns none: an heir's points open rows of
   * their own.
   */
  drain(now: number): NoteDraft[] {
    const verdicts = this.roster.verdicts(now, now, true)
    if (verdicts.length === 0) verdicts.push(...this.timeline.launches.verdicts(now, now, true))
    if (verdicts.length > 0) return verdicts
    const releases = releasesAll(this.catalogue, now)
    if (releases.length > 0) return releases
    const [seals, amends] = [sealsAll(this.catalogue, now), this.amends(now)]
    const isSettled = seals.length + amends.length === 0
    if (isSettled && this.options.ascends === true) return repeatsDue(this.catalogue, now, true)
    return this.passesRewind() ? [...amends, ...seals] : [...seals, ...amends]
  }

  /** The run drains or has ended. */
  get isEnding(): boolean {
    return ['draining', 'ended'].includes(String(this.session['state']))
  }

  /** New steps follow steps that were logged again. Trackers need those first, to get the steps in order. */
  private passesRewind(): boolean {
    for (const [family, top] of this.rewoundTops) if (family.sealed.top > top) this.rewoundTops.delete(family)
    return [...this.rewoundTops.keys()].some(({ shapes }) => shapes.some(({ blocks }) => blocks.size > 0))
  }

  /** How a backend stands; it counts from here on. */
  standing(backend: string): Standing {
    const standing = this.standings.get(backend) ?? newStanding()
    this.standings.set(backend, standing)
    return standing
  }

  acked(instance: string): number {
    return durableSeq(this.roster.get(instance))
  }

  worldSize(): number {
    return this.roster.worldSize()
  }

  /** What the recent supervisors have reported. */
  get events(): EventView[] {
    return this.archives.events
  }

  /** Without archived and inherited processes. */
  members(): MemberView[] {
    return this.roster.own().map(memberView)
  }

  member(instance: string): MemberView | null {
    const member = this.roster.get(instance)
    return member === undefined ? null : memberView(member)
  }

  metricCount(): number {
    return this.catalogue.list.length
  }

  /** The newest row of each metric, in order of first appearance. */
  metrics(limit: number): MetricStatus[] {
    return this.catalogue.list.slice(0, limit)
      .map((metric) => {
        const view = metricView(metric, this.merge, this.catalogue, this.roster.roles.get(metric.role)!)
        const overall = this.rates.overallOf(metric)
        const { cuts, sealed } = metric.family
        const hasTail = view !== null && cuts !== null && sealed.top > view.step
          && !isAutomaticMetric(metric.name)
        const more = { ...overall !== null && { overall }, ...hasTail && { abandonedUpTo: sealed.top } }
        return view && { ...view, ...more }
      })
      .filter((view) => view !== null)
  }

  books(members: readonly Member[] = this.roster.list): InstanceBooks[] {
    const open = this.merge.openPoints(this.catalogue.shapes)
    const asides = this.aside.length > 0
    return members.filter(({ rank }) => rank !== null)
      .map((member) => booksOf(member, open.get(member.index) ?? 0, asides))
  }

  params(): ParamStatus[] {
    return this.collapsed.view(this.roster.mainRoles())
  }

  summary(): ParamStatus[] {
    return summaryOf(this.runMetadata.assignments, this.summaries, this.catalogue)
  }

  /** @param activity What probes show, by role. Only a live aggregator knows it. */
  health(now: number, activity: HealthFacts['activity'] = new Map()): HealthStatus {
    const { roster: members, woke, options: { joinTimeoutMs } } = this
    const over = this.isEnding
    const [findings, isPartial] = [this.findings.list(), this.session['status'] === 'partial']
    return this.wellbeing.view({
      members, now, woke: woke ?? -Infinity, joinTimeoutMs, over, isPartial, findings, activity,
    })
  }

  get hasNonfinite(): boolean {
    return this.wellbeing.hasNonfinite
  }

  /** How many points a drop-in has recorded for its tracker alone. */
  get rowlessPoints(): number {
    return this.comet?.pointCount ?? 0
  }

  loggedNonfinite(): LoggedNonfinite[] {
    return this.wellbeing.loggedNonfinite()
  }

  openRowsBytes(): number {
    return this.merge.blocks.bytes + this.repeats.bytes
  }

  nodes(): NodeStatus[] {
    return this.systems.view()
  }

  /** Of an agent's own instance, or of derived values. The end of a run waits for neither. */
  isIncidental(entry: Entry): boolean {
    const body = entry.type === 'note' ? entry.body as Partial<Notes['joined'] & EndedBody> | null : null
    const instance = entry.type === 'batch' ? entry.instance : body?.origin?.instance ?? body?.instance ?? ''
    const member = this.roster.get(instance)
    return member !== undefined && (member.isDerived || member.unpack().origin.role === 'agent')
  }

  /** Frees what has been unpacked, unless a rewind that is being resolved holds stretches of it. */
  packArchives(): void {
    if (this.timeline.dueCount === 0) this.archives.pack()
  }

  /** For lib/query: what points and rows are named and ordered by. */
  inside(): {
    members: Members; metrics: Metrics; systems: Metrics; stream: RowStream | null; timeline: Timeline
    merge: Pick<Merge, 'amendedAt'>; params: Pick<Params, 'byLaunch'>
  } {
    const { roster: members, catalogue: metrics, systems, stream, timeline, merge } = this
    return { members, metrics, systems: systems.metrics, stream, timeline, merge, params: this.collapsed }
  }

  private joined(body: Notes['joined'], at: number): void {
    if (!(body.origin.worldSize <= WORLD_SIZE_MAX)) throw new Error('its world size is too large')
    const member = this.roster.join(body, at)
    if (member !== null) member.edit().pos = this.pos
    const isOwn = body.origin.inherited === undefined && body.origin.derivedFrom === undefined
    if (isOwn && this.roster.isMain(body.origin)) this.eventLog.joined(body.origin.role, at)
    if (isOwn && member !== null) this.present.joined(body.origin.role, member.index)
    for (const layout of body.layouts ?? []) if (member) takeLayout(this.targets(), member, 0, { ...layout })
    const placed = member?.rank ? this.timeline.launches.join(member, body.launches !== true) : []
    if (member?.isDerived) this.rates.joined(member)
    else this.release(placed)
  }

  private runEnded({ endedAt, status }: Notes['session'], at: number): void {
    this.present.ended()
    this.timeline.candidates.ended()
    dropFinishedCalls(this.calls, this.roster.list)
    const members = this.roster.list.length
    const ending = typeof status === 'string' ? status : null
    this.roster.ends.push({ at: typeof endedAt === 'number' ? endedAt : at, members, status: ending })
  }

  private conflict({ instance, holder }: Notes['conflict']): void {
    const member = this.roster.get(instance)
    if (member === undefined || member.state !== 'suspect') return
    const details = member.edit()
    member.state = 'rank-conflict'
    details.holder = holder
    for (const { points } of details.held) details.rejected += points
    details.held = []
    this.timeline.launches.retry(member)
  }

  private heir({ instance }: Notes['heir']): void {
    const member = this.roster.get(instance)
    if (member === undefined || member.state !== 'suspect') return
    member.state = member.unpack().ended === null ? 'live' : 'ended'
    renewCurrent(member.rank!)
    this.release(member.launch === null ? this.timeline.launches.retry(member) : [member])
  }

  private launch({ instance, peer }: Notes['launch']): void {
    const member = this.roster.get(instance)
    if (member === undefined) return
    this.release(this.timeline.launches.decided(member, this.roster.get(peer ?? '')))
  }

  /** Merges the held batches of processes that now have a launch. */
  private release(members: readonly Member[]): void {
    for (const member of members.filter(isAccepted)) {
      const { launch } = member
      const { held } = member.unpack()
      if (launch!.members[0] === member) this.launched(launch!.role)
      member.edit().held = []
      if (held.length > 0) this.savedSteps.invalidate()
      for (const { data, from } of held) this.take(member, this.options.decode(data), from, this.at)
      if (member.unpack().ended !== null) this.timeline.ended(member, this.surroundings())
    }
  }

  private launched(role: string): void {
    const { timeline, catalogue, archives } = this
    timeline.renew(role, this.surroundings())
    archives.collect({
      pos: this.pos, launches: timeline.launches, open: () => this.merge.openPoints(catalogue.shapes),
      hasAside: this.aside.length > 0, sizes: this.options.archiveSizes,
    })
    dropFinishedCalls(this.calls, this.roster.list)
    this.packArchives()
  }

  private cut(body: Notes['cut']): void {
    const { timeline, catalogue: metrics } = this
    const changed = new Map<Family, number>()
    const scoresOf = (): NonNullable<Cut['scores']>[] =>
      [...timeline.rewinds.values()].flat().flatMap(({ resolved }) => resolved?.cut.scores ?? [])
    // Also those of other rewinds, which this one may undo, and its own, if it is undone.
    const earlier = body.cut.isUndone === true ? scoresOf() : []
    const rewind = timeline.cut(body, this.surroundings((family, step) => {
      changed.set(family, step)
      this.rewound(family, step)
    }))
    if (rewind === undefined) return
    for (const [family, from] of changed) markRestored(family, from, rewind, timeline)
    for (const { metrics: ranges, step } of [...earlier, ...scoresOf()]) {
      for (const family of familiesOf(metrics, ranges)) this.summaries.rewound(family, step)
    }
  }

  private surroundings(rewound = this.rewound): Surroundings {
    return { members: this.roster.list, metrics: this.catalogue, rewound }
  }

  private readonly rewound = (family: Family, step: number): void => {
    this.rates.rewound(family, step)
    if (family.sealed.top < Math.max(0, step)) return
    this.rewoundTops.set(family, family.sealed.top)
    this.savedSteps.invalidate()
    this.summaries.rewound(family, step)
    this.stream?.rewound(family, step)
    // Writing the last surviving row again removes the abandoned ones, also if none is logged again.
    markUnordered(family, Math.max(0, family.sealed.floor(step)), this.at)
    this.merge.needsAmend(1, this.at)
  }

  private batch(entry: Extract<Entry, { type: 'batch' }>, decoded?: Batch): void {
    const member = this.roster.get(entry.instance)
    if (member === undefined) return
    const details = member.edit()
    if (details.ended?.estimated === true) revive(member)
    const from = details.acked + 1
    const batch = decoded ?? this.read(entry)
    const points = admit(member, entry, batch)
    dropStoredWaiting(member)
    if (batch === null) return
    if (member.isDerived) return this.derived(member, entry, batch, from)
    takePayloads(this.targets(), member, batch, from, this.at)
    takeCalls(this.calls, member, batch, from)
    noteLast(member, batch)
    if (member.launch !== null) member.launch.span = null
    noteStored(this.roster, member, entry.pos, batch)
    if (member.rank !== null) this.savedSteps.logged(member, entry.pos, batch)
    if (details.origin.role === 'agent') this.systems.take(member, batch)
    else if (member.state === 'rank-conflict' || member.rank === null) details.rejected += points
    else if (member.state === 'suspect' || member.launch === null) {
      details.held.push({ data: entry.data, from, points })
      this.release(this.timeline.launches.retry(member))
    } else this.take(member, batch, from, entry.at)
  }

  private derived(writer: Member, { pos, at }: Entry, batch: Batch, from: number): void {
    const groups = groupsToMerge(writer, batch, from)
    noteStored(this.roster, writer, pos, batch)
    this.timeline.take(writer, batch, groups, from, this.surroundings())
    this.merge.take(writer, batch, groups, from, at)
    this.rates.written(writer, batch)
  }

  /** Of an accepted member. */
  private take(member: Member, batch: Batch, from: number, at: number): void {
    const groups = groupsToMerge(member, batch, from)
    this.timeline.take(member, batch, groups, from, this.surroundings())
    this.merge.take(member, batch, groups, from, at)
    if (this.rates.all.size > 0) this.rates.logged(groups)
    if (this.options.values !== false && !isInherited(member)) this.wellbeing.take(member, batch, from)
  }

  /**
   * null: the blob is damaged. The rest of the ledger is still worth reading; the books tell what is missing.
   */
  private read(entry: Extract<Entry, { type: 'batch' }>): Batch | null {
    try {
      return this.options.decode(entry.data)
    } catch {
      this.damaged(`the batch in entry ${entry.pos} failed its checksum`)
      return null
    }
  }

  private damaged(what: string): void {
    if (++this.damageCount <= DAMAGES_MAX) this.damages.push(what)
  }

  private targets(): PayloadTargets {
    const { catalogue: metrics, merge, collapsed: params, systems } = this
    return { state: this, metrics, merge, params, systems }
  }

  private ended(body: EndedBody): void {
    const member = this.roster.get(body.instance)
    // The last known counters of a vanished instance give way to what its agent says later.
    if (member === undefined || isOver(member)) return
    member.edit().ended = body
    dropStoredWaiting(member)
    if (member.state === 'live') member.state = 'ended'
    if (member.rank !== null) renewCurrent(member.rank)
    this.timeline.ended(member, this.surroundings())
  }

  private amends(now: number): NoteDraft[] {
    // Only this note frees the values of later passes.
    const isWanted = this.options.amends === true || this.merge.passes !== null
    if (!isWanted || this.merge.amended === 0) return []
    return [{ type: 'note', at: now, kind: 'amend', body: {} }]
  }

  private amend(at: number): void {
    const passes = this.merge.amend(at)
    this.stream?.amend(at, passes)
    this.merge.passes?.forgetLabels()
  }

  private releaseRows({ groups }: Notes['release'], at: number): void {
    const { catalogue, merge, stream } = this
    releaseRows(groups, at, { catalogue, merge, stream })
  }

  private repeat({ metrics }: Notes['repeat'], at: number): void {
    for (const family of familiesOf(this.catalogue, metrics)) {
      if (family.unordered !== undefined) this.stream?.repeat(family, family.unordered.from, at)
      delete family.unordered
    }
  }

  private seal(body: SealBody, at: number): void {
    const { catalogue, merge, stream, rewound } = this
    closeRows(body, at, { catalogue, merge, stream, rewound, summaries: this.summaries })
  }
}
