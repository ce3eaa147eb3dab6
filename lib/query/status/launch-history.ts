/** Derives the history of a run's launches from its state. */
import { isDeepStrictEqual } from 'node:util'
import { greatest, least } from '../../base/extremes.ts'
import type { LaunchChange, LaunchRecord } from '../../record/launch-history.ts'
import type { MadeBy } from '../../record/provenance.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import type { State } from '../../state/index.ts'
import { LAUNCHES_SHOWN_MAX } from '../../state/limits.ts'
import { endingsOf } from '../../state/membership/launch-endings.ts'
import { ownLaunchesOf } from '../../state/membership/launch-views.ts'
import { isObject } from '../../state/metadata/params.ts'
import type { Launch } from '../../state/model.ts'
import { seenOf } from '../../state/views.ts'

/** JSON by key. Values are decoded only where they are shown, since a run may have thousands of launches. */
type Values = ReadonlyMap<string, string>

interface Entry extends Pick<
  LaunchRecord,
  'role' | 'launch' | 'ranks' | 'startedAt' | 'firstStep' | 'ending' | 'changes'
> {
  config: Values
  facts: Values
}

const NONE: Values = new Map()

/** The ledgers of early releases were not redacted. */
const decoded = (values: Iterable<readonly [string, string]>): Record<string, unknown> =>
  withoutSecrets(Object.fromEntries(Array.from(values, ([key, json]) => [key, JSON.parse(json)])))

/** `launches` is absent while no role was started twice. */
export function launchFields(state: State): Pick<RunStatus, 'launches' | 'user'> {
  const all = ownLaunchesOf(state.timeline)
  const facts = state.runMetadata.provenance.facts.byLaunch()
  const [user] = all
    .flat()
    .toSorted((a, b) => a.started - b.started)
    .flatMap((one) => facts.get(one)?.get('user') ?? [])
  const entries = all.some(({ length }) => length > 1) ? entriesOf(state).slice(-LAUNCHES_SHOWN_MAX) : []
  const launches = entries.map(({ config: _config, facts: _facts, ...shown }) => shown)
  return {
    ...(user !== undefined && { user: String(JSON.parse(user)) }),
    ...(launches.length > 0 && { launches }),
  }
}

/** All launches in order of start, each with all of its provenance. */
export const launchRecordsOf = (state: State): { record: LaunchRecord; made: MadeBy }[] =>
  entriesOf(state).map(({ config, facts, ...shown }) => {
    const made: MadeBy = decoded(facts)
    const { command = null, commit = null, patch = null, user = null } = made
    return { record: { ...shown, config: decoded(config), command, commit, patch, user }, made }
  })

function entriesOf(state: State): Entry[] {
  const configs = state.inside().params.byLaunch()
  const allFacts = state.runMetadata.provenance.facts.byLaunch()
  const firstSteps = firstStepsOf(state)
  const entries = ownLaunchesOf(state.timeline).flatMap((launches) => {
    const endings = endingsIn(state, launches)
    const [knownConfig, knownFacts] = [new Map<string, string>(), new Map<string, string>()]
    return launches.map((launch, at): Entry => {
      const [config, facts] = [configs.get(launch) ?? NONE, allFacts.get(launch) ?? NONE]
      const changes = [
        ...configChanges(knownConfig, config),
        ...factChanges(knownFacts, comparable(launch, facts)),
      ]
      return {
        role: launch.role,
        launch: launch.order + 1,
        ranks: launch.worldSize,
        // Processes join in any order, and the earliest may have logged before the others started.
        startedAt: least(launch.members.map(({ started }) => started)),
        firstStep: firstSteps.get(launch) ?? null,
        ending: endings.get(launch) ?? null,
        changes: at === 0 ? [] : changes,
        config,
        facts,
      }
    })
  })
  return entries.sort((a, b) => a.startedAt - b.startedAt)
}

/** Adds the values to `known`, and returns the keys whose values were others, with those. */
function update(
  known: Map<string, string>,
  values: Values,
): [key: string, from: string | undefined, to: string][] {
  const changed = [...values].filter(([key, json]) => known.get(key) !== json)
  return changed.map(([key, to]) => {
    const from = known.get(key)
    known.set(key, to)
    return [key, from, to]
  })
}

const valueOf = (key: string, json: string | undefined): unknown =>
  json === undefined ? undefined : decoded([[key, json]])[key]

const configChanges = (known: Map<string, string>, config: Values): LaunchChange[] =>
  update(known, config)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, from, to]) => [...differences(key, valueOf(key, from), valueOf(key, to))])

function* differences(name: string, from: unknown, to: unknown): Generator<LaunchChange> {
  if (isObject(from) && isObject(to)) {
    const [before, after] = [new Map(Object.entries(from)), new Map(Object.entries(to))]
    for (const key of new Set([...before.keys(), ...after.keys()]))
      yield* differences(`${name}.${key}`, before.get(key), after.get(key))
  } else if (!isDeepStrictEqual(from, to)) {
    yield { kind: 'config', name, ...(from !== undefined && { from }), ...(to !== undefined && { to }) }
  }
}

/** The facts that are compared, as far as they are known. */
function comparable({ worldSize }: Launch, facts: Values): Values {
  const patch = facts.get('patch') ?? (facts.get('changed') === '0' ? 'null' : undefined)
  const [commit, command, user] = ['commit', 'command', 'user'].map((name) => facts.get(name))
  const all = Object.entries({ commit, patch, command, ranks: `${worldSize}`, user })
  return new Map(all.flatMap(([name, json]) => (json === undefined ? [] : [[name, json]])))
}

const factChanges = (known: Map<string, string>, facts: Values): LaunchChange[] =>
  update(known, facts).flatMap(([name, from, to]) =>
    from === undefined
      ? []
      : { kind: name as LaunchChange['kind'], name, from: valueOf(name, from), to: valueOf(name, to) },
  )

/** A script may also log by epoch, so the metrics with the widest range of steps decide. */
function firstStepsOf(state: State): Map<Launch, number> {
  const widest = new Map<Launch, { isOwn: number; span: number; first: number }>()
  for (const shape of state.inside().metrics.shapes) {
    for (const [
      launch,
      {
        extent: [first, last],
      },
    ] of shape.launches) {
      if (last < first) continue
      const [one, known] = [
        { isOwn: Number(!shape.isAutomatic), span: last - first, first },
        widest.get(launch),
      ]
      const isWider =
        known === undefined || (one.isOwn - known.isOwn || one.span - known.span || known.first - first) > 0
      if (isWider) widest.set(launch, one)
    }
  }
  return new Map(Array.from(widest, ([launch, { first }]) => [launch, first]))
}

/** The last launch of a job has the status of the run, which also knows of signals and stop requests. */
function endingsIn({ roster, archives, events }: State, launches: readonly Launch[]): Map<Launch, string> {
  const endings = new Map<Launch, string>(archives.summaries.flatMap((summary) => [...summary.endings]))
  const isMain = roster.mainRoles().some(({ name }) => name === launches[0]?.role)
  const statusByEnd = new Map(roster.ends.map(({ members, status }) => [members, status]))
  for (const [at, launch] of isMain ? launches.entries() : []) {
    const last = greatest(launch.members.map(({ index }) => index))
    const end = roster.ends.find(({ members }) => members > last)?.members ?? Infinity
    const status = statusByEnd.get(end)
    if (status != null && (launches[at + 1]?.members[0]?.index ?? Infinity) >= end)
      endings.set(launch, status)
  }
  const others = launches.filter((launch) => !endings.has(launch) && launch.members[0]?.archive === null)
  const origins = new Map(
    roster.recent.flatMap((one) => (one.rank === null ? [[one.instance, one.unpack().origin]] : [])),
  )
  return new Map([...endings, ...endingsOf(others, seenOf(events, origins))])
}
