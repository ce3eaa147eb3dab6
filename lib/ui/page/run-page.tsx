/** One run, or several over each other: how it is, its charts, its ranks, and what was said of it. */
import { signal, type Signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo } from 'preact/hooks'
import type { View } from '../core-link.ts'
import { inSight } from '../core-list.ts'
import type { OddValue } from '../../record/run-status.ts'
import type { FullStatus, RunLine, Verdict } from '../types.ts'
import { About } from './about.tsx'
import { RunArtifacts } from './artifacts/pages.tsx'
import { Chart } from './chart.tsx'
import { Compare } from './compare.tsx'
import { Console } from './console.tsx'
import { Counts } from './counts.tsx'
import { Findings } from './findings.tsx'
import { smoother } from './keys.tsx'
import { Medium, shelvesOf } from './media.tsx'
import { Ranks } from './ranks.tsx'
import { Rows } from './series.ts'
import { client, go, isLive, news, opened, runs, view } from './store.ts'
import { Strip } from './strip.tsx'
import { count, duration, sign, titleOf } from './words.ts'

const TABS: readonly View['tab'][] = ['charts', 'ranks', 'console', 'system', 'artifacts', 'about']

/** Charts of histograms, matrices, pictures and other files: some log a picture per sample. */
const MORE_SHOWN = 200

export function RunPage({ ids }: { ids: readonly string[] }): JSX.Element {
  const rows = useMemo(() => new Rows(ids), [ids.join()])
  useEffect(() => () => rows.close(), [rows])
  const status = useMemo(() => signal<FullStatus | null>(null), [ids.join()])
  useEffect(() => news.subscribe(() => void follow(ids, status)), [status])
  const { tab } = view.value
  const several = ids.length > 1
  const artifacts = status.value?.artifacts
  const hasTab = (name: View['tab']): boolean => several ? name === 'charts' || name === 'about'
    : name !== 'artifacts' || name === tab || artifacts !== undefined
  return (
    <main class="run">
      {several ? (
        <Compare runs={opened.value} />
      ) : (
        opened.value.map((run) => (
          <Heading run={run} verdict={status.value?.verdict ?? run.verdict} key={run.id} />
        ))
      )}
      {runs.value.size > 0 && opened.value.length === 0 && (
        <p class="problem">Run {ids.join(', ')} was not found in this directory.</p>
      )}
      {status.value !== null && <Findings status={status.value} />}
      {status.value !== null && <Strip status={status.value} rows={rows} />}
      <nav class="bar">
        {TABS.filter(hasTab).map((name) => (
          <button
            type="button"
            key={name}
            class={tab === name ? 'sorted' : ''}
            aria-pressed={tab === name}
            onClick={() => go({ tab: name, filter: '' })}
          >
            {name === 'about' && several ? 'differences' : name}
          </button>
        ))}
        {(tab === 'charts' || tab === 'system') && <Controls />}
      </nav>
      {tab === 'charts' && (
        <Charts
          rows={rows}
          names={metricsOf(opened.value)}
          odd={status.value?.health?.firstNaN}
          status={status.value}
        />
      )}
      {tab === 'system' && <Charts rows={rows} names={systemOf(status.value)} />}
      {tab === 'ranks' && <Ranks run={ids[0]!} status={status.value} />}
      {tab === 'console' && <Console run={ids[0]!} />}
      {tab === 'artifacts' && <RunArtifacts run={ids[0]!} pending={artifacts?.pending ?? []} />}
      {tab === 'about' && <About runs={opened.value} status={several ? null : status.value} />}
    </main>
  )
}

/** A run that has ended says nothing new. */
async function follow(ids: readonly string[], status: Signal<FullStatus | null>): Promise<void> {
  const known = status.peek()
  const isOver = known !== null && ((known.state === 'ended' && !known.isPart) || client.isSaved)
  if (ids.length > 1 || (isOver && !isLive(runs.peek().get(ids[0]!)))) return
  try {
    status.value = await client.status(ids[0]!)
  } catch {
    // The list of runs says what is wrong.
  }
}

function Heading({ run, verdict }: { run: RunLine; verdict: Verdict }): JSX.Element {
  const { text, kind } = sign(run.state, run.status)
  return (
    <div class="heading">
      <h1>
        <span class={`sign ${kind}`}>{text}</span> {titleOf(run)}
        <small>
          {' '}
          {run.id} · {run.status ?? run.state} · {duration(run.durationMs)}
        </small>
      </h1>
      <p class={`verdict ${verdict.is}`}>
        {verdict.text}
        {verdict.rank !== undefined && <AboutRank rank={verdict.rank} />}
      </p>
    </div>
  )
}

function AboutRank({ rank }: { rank: number }): JSX.Element {
  return (
    <span class="leads">
      <button type="button" onClick={() => go({ tab: 'console', rank, step: null, filter: '' })}>
        output of rank {rank}
      </button>
      {!client.isSaved && (
        <button type="button" onClick={() => go({ tab: 'charts', rank, filter: '' })}>
          charts of rank {rank}
        </button>
      )}
    </span>
  )
}

function Controls(): JSX.Element {
  const { smooth, isLog, x, from, to, rank } = view.value
  const metrics = metricsOf(opened.value)
  const hasAxes = opened.value.some((run) => run.metrics.some(({ stepMetric }) => stepMetric !== undefined))
  return (
    <span class="controls">
      {rank !== null && (
        <button type="button" class="single" onClick={() => go({ rank: null })}>
          rank {rank} ✕
        </button>
      )}
      {(from !== null || to !== null) && (
        <button type="button" class="sorted" onClick={() => go({ from: null, to: null })}>
          reset zoom
        </button>
      )}
      <select
        aria-label="x-axis"
        value={x === 'step' && !hasAxes ? '' : x}
        onChange={(event) => go({ x: event.currentTarget.value })}
      >
        <option value="">x: {hasAxes ? 'declared axes' : 'step'}</option>
        {hasAxes && <option value="step">x: step</option>}
        <option value="time">x: time</option>
        {metrics.map((name) => (
          <option key={name} value={name}>
            x: {name}
          </option>
        ))}
      </select>
      <button
        type="button"
        class={isLog ? 'sorted' : ''}
        aria-pressed={isLog}
        onClick={() => go({ isLog: !isLog })}
      >
        log scale
      </button>
      <button
        type="button"
        class={smooth > 0 ? 'sorted' : ''}
        onClick={() => go({ smooth: smoother(smooth) })}
      >
        {smooth === 0 ? 'smoothing: off' : `smoothing: ${smooth}`}
      </button>
    </span>
  )
}

const metricsOf = (all: readonly RunLine[]): string[] =>
  inSight(new Set(all.flatMap(({ metrics }) => metrics.map(({ metric }) => metric))))

const systemOf = (status: FullStatus | null): string[] =>
  [...new Set(status?.nodes?.flatMap(({ values }) => Object.keys(values)) ?? [])]
    .sort()
    .map((name) => `sys/${name}`)

function Charts({
  rows,
  names,
  odd = [],
  status = null,
}: {
  rows: Rows
  names: readonly string[]
  odd?: readonly OddValue[] | undefined
  /** Of one run, where there is more to see than metrics. */
  status?: FullStatus | null
}): JSX.Element {
  const words = view.value.filter.toLowerCase().split(/\s+/)
  const isShown = (name: string): boolean => words.every((word) => name.toLowerCase().includes(word))
  const shown = names.filter(isShown)
  const run = view.value.runs[0]!
  const counts = status?.counts ?? []
  const shelves = useMemo(
    () => (client.isSaved ? [] : shelvesOf(status?.assets?.newest ?? [])),
    [status?.assets?.count],
  )
  const more = [
    ...counts.map((of) => ({
      name: of.name,
      chart: <Counts run={run} of={of} key={`${of.type} ${of.name}`} />,
    })),
    ...shelves.map((shelf) => ({
      name: shelf.name,
      chart: <Medium run={run} shelf={shelf} key={`file ${shelf.name}`} />,
    })),
  ].filter(({ name }) => isShown(name))
  if (shown.length + more.length === 0)
    return (
      <p class="none">
        {names.length + counts.length + shelves.length > 0
          ? 'No metric matches the filter.'
          : 'No metrics have been logged yet.'}
      </p>
    )
  return (
    <div class="charts">
      {shown.map((metric) => (
        <Chart metric={metric} rows={rows} odd={odd.find((one) => one.metric === metric)} key={metric} />
      ))}
      {more.slice(0, MORE_SHOWN).map(({ chart }) => chart)}
      {more.length > MORE_SHOWN && (
        <p class="legend">and {count(more.length - MORE_SHOWN)} more; use the filter to find them</p>
      )}
    </div>
  )
}
