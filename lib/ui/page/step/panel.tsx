/** The panel that a click on a chart opens: the ranks, other metrics, events and log lines of one step. */
import type { ComponentChildren, JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { findingLine, isOffChart } from '../../../record/finding-text.ts'
import { stepsText } from '../../model/core-axis.ts'
import type { View } from '../../model/core-link.ts'
import { loggedStepOf } from '../../model/core-moments.ts'
import { outlierFirst } from '../../model/core-step.ts'
import type { Moment, RankValue } from '../../types.ts'
import { capitalized } from '../all-ranks/text.ts'
import { startsLaunch, useLineLabels } from '../console.tsx'
import { Link } from '../link.tsx'
import { nameOfRun, wholeLabelOfRun } from '../run-name.tsx'
import { openPanel, SidePanel, useLoaded } from '../side-panel.tsx'
import {
  allMetrics,
  chartedRun,
  client,
  go,
  isLive,
  loadedMetrics,
  runs as listedRuns,
  view,
} from '../store.ts'
import { clock, formatValue } from '../words.ts'
import { AxisNote, inRun, useStepLabels } from './labels.tsx'
import { loadLines, loadSpot, type Point, type Spot } from './load.ts'
import { Moves } from './moves.tsx'
import { RankValues } from './ranks.tsx'

export const inspect = (point: Point): void => openPanel(<StepPanel point={point} />)

/** The panel of the step that a link names. */
export function LinkedStep(): JSX.Element | null {
  if (view.value.point === null) return null
  const [run, metric, step, gap] = view.value.point
  const isKnown = loadedMetrics.value === null ? listedRuns.value.has(run) : allMetrics.value.has(run)
  return isKnown ? <StepPanel point={{ run, metric, steps: [step, step], gap }} /> : null
}

const EDGES = { low: 'lowest', min: 'lowest', high: 'highest', max: 'highest', odd: 'first NaN or Inf' }

function StepPanel({ point }: { point: Point }): JSX.Element {
  const { run, metric, steps, edge = 'high' } = point
  const { value: spot, note } = useLoaded(point, (isStale) => loadSpot(point, isStale))
  useLayoutEffect(() => {
    if (spot !== undefined) go({ point: [run, metric, spot.step, point.gap] })
  }, [spot])
  const button = (label: string, sign: string, to: number | null = null): JSX.Element => (
    <button
      type="button"
      class="icon"
      title={label}
      aria-label={label}
      aria-disabled={to === null}
      onClick={() => to !== null && inspect({ ...point, steps: [to, to] })}
    >
      {sign}
    </button>
  )
  const subject = (
    <>
      <Link to={{ runs: [run] }} title={nameOfRun(run)}>
        {wholeLabelOfRun(run)}
      </Link>{' '}
      · {metric} {spot && spot.lastStep > spot.step && 'mean '}
      {spot && <b title={String(spot.value)}>{formatValue(spot.value, metric)}</b>}
      {spot?.axis && <small> · {stepsText(null, spot.step, spot.lastStep)}</small>}
      {spot && spot.lastStep - spot.step < steps[1] - steps[0] && (
        <small>{` · the ${EDGES[edge]} of ${stepsText(null, ...steps)}`}</small>
      )}
    </>
  )
  const actions = [button('Previous step', '‹', spot?.previous), button('Next step', '›', spot?.next)]
  return (
    <SidePanel
      title={spot ? stepsText(spot.axis, spot.step, spot.lastStep, 'Step') : 'Step'}
      {...{ subject, actions }}
    >
      {spot === undefined ? <section>{note}</section> : <Parts spot={spot} />}
    </SidePanel>
  )
}

function Part(props: {
  title: string
  link: string
  to: Partial<View>
  children: ComponentChildren
}): JSX.Element {
  return (
    <section aria-label={props.title}>
      <h3>
        {props.title} <Link to={props.to}>{props.link}</Link>
      </h3>
      {props.children}
    </section>
  )
}

function Parts({ spot }: { spot: Spot }): JSX.Element {
  const {
    run,
    metric,
    role: rankRole = '',
    around: [from, to],
  } = spot
  const { ranks, median, differing } = outlierFirst(spot.ranks, spot.earlier, spot.noise)
  const [chosen, choose] = useState<RankValue | undefined>(differing)
  const { rank, time } = chosen ??
    ranks.toSorted((a, b) => a.rank - b.rank)[0] ?? { rank: 0, time: spot.time }
  const [runs, zoomed] = [[run], { runs: [run], from, to }]
  return (
    <>
      <Part title="Ranks" link="Ranks by step" to={{ runs, tab: 'ranks', map: `metric:${metric}` }}>
        <RankValues {...{ spot, ranks, median, chosen, choose }} />
      </Part>
      <Part
        title={`Logs of rank ${rank}`}
        link="All logs"
        to={{ runs, tab: 'console', rank, rankRole, step: null, time: Math.round(time) }}
      >
        <Lines spot={spot} rank={rank} time={time} />
      </Part>
      <Part
        title="Metrics that moved"
        link="All charts"
        to={{ ...zoomed, ...(chosen && { rank, rankRole }) }}
      >
        <Moves spot={spot} zoomed={zoomed} />
      </Part>
      <Part title="Findings and restarts nearby" link="Run page" to={{ runs }}>
        <Events spot={spot} />
      </Part>
    </>
  )
}

function Lines({ spot, rank, time }: { spot: Spot; rank: number; time: number }): JSX.Element | null {
  const box = useRef<HTMLDivElement>(null)
  const { value: lines, note } = useLoaded(
    [rank, time],
    (isStale) => loadLines(spot, { rank, time }, isStale),
    [spot.run],
  )
  useLayoutEffect(() => {
    const distances = lines?.map((line) => Math.abs(line.time - time)) ?? []
    const nearest = box.current?.children[distances.indexOf(distances.toSorted((a, b) => a - b)[0] ?? 0)]
    if (box.current === null || !(nearest instanceof HTMLElement)) return
    box.current.scrollTop = nearest.offsetTop - (box.current.clientHeight - nearest.offsetHeight) / 2
  }, [lines?.length])
  const labels = useLineLabels(spot.run, lines ?? [])
  if (lines === undefined) return note
  if (lines.length === 0)
    return <p class="dim">No output of this rank was recorded{isLive(chartedRun(spot.run)) && ' yet'}.</p>
  // A line about a batch is printed before or after its step is logged.
  const isNear = (step: number): boolean => step >= (spot.previous ?? spot.step) && step <= spot.lastStep
  return (
    <div class="step-lines" ref={box} role="log" tabIndex={0} style={labels.style}>
      {lines.map((line, at) => (
        <div key={at} class={isNear(line.step) ? 'near' : ''} title={clock(line.time)}>
          {startsLaunch(line, lines[at - 1]) && <i role="separator">Attempt {line.launch}</i>}
          <span>{labels.of(line)}</span>
          <code>{line.line}</code>
        </div>
      ))}
    </div>
  )
}

function Events({ spot: { run, around, times, axis } }: { spot: Spot }): JSX.Element | null {
  const { value: status, note } = useLoaded(null, () => client.status(run, true))
  if (status === undefined) return note
  const isWithin = (value: number | null, [low, high]: Spot['around']): boolean =>
    value !== null && value >= low && value <= high
  const findings = (status.findings ?? []).filter(
    (one) => (!isOffChart(one) && isWithin(one.step, around)) || isWithin(one.at, times),
  )
  const rewinds = new Set(
    chartedRun(run)
      ?.rewinds?.filter(({ step }) => isWithin(step, around))
      .map(({ at }) => at),
  )
  const moments = status.moments.filter(
    ({ is, at }) => !['begin', 'end', 'finding'].includes(is) && (isWithin(at, times) || rewinds.has(at)),
  )
  const events = [
    ...findings.map((one) => ({ at: one.at, text: findingLine(one), logged: loggedStepOf(one) })),
    ...moments,
  ]
  if (events.length === 0)
    return <p class="dim">None{axis === null && ` in ${stepsText(null, ...around)}`}.</p>
  return <EventList run={run} events={events} />
}

function EventList({ run, events }: { run: string; events: Omit<Moment, 'is'>[] }): JSX.Element {
  const labels = useStepLabels(events.map(({ logged }) => inRun(run, logged)))
  return (
    <ul class="step-events">
      {events
        .toSorted((a, b) => a.at - b.at)
        .map(({ at, text, logged }) => (
          <li key={text + at}>
            <small>{clock(at)}</small> {capitalized(text)}
            <AxisNote labels={labels} of={inRun(run, logged)} />
          </li>
        ))}
    </ul>
  )
}
