/** The media tab: images, sounds, tables and HTML pages in sections by prefix, each with one step slider. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { NO_STEP, type MediaAnswers } from '../model/core-media.ts'
import type { RunLine } from '../types.ts'
import { useMedia } from './media/answer.ts'
import { Card } from './media/card.tsx'
import { Pager } from './media/pager.tsx'
import { preference } from './preferences.ts'
import { Slider } from './slider.tsx'
import { stepAtAxis } from './step/axis.tsx'
import { type StepLabels, useStepLabels } from './step/labels.tsx'
import { go, view } from './store.ts'
import { count } from './words.ts'

/** The width of an image, in pixels. */
const SIZES = { Small: 112, Medium: 176, Large: 360 }
const imageSize = preference<number>('imageSize', SIZES.Medium)

/** The media of one or several runs. */
export function MediaSections({ runs }: { runs: readonly RunLine[] }): JSX.Element {
  const { filter } = view.value
  const [page, setPage] = useState(0)
  const ids = runs.map(({ id }) => id)
  const { answer, error, isLoading } = useMedia(ids, { show: 'sections', filter, page })
  if (error !== '') return <p class="problem">Cannot load the media: {error}</p>
  if (answer === null) return <p class="none">Loading…</p>
  return (
    <div class="media" style={{ '--tile': `${imageSize.value}px` }}>
      {answer.omitted !== '' && <p class="media-notice">This report {answer.omitted}.</p>}
      {answer.unreadable?.map((run) => (
        <p class="problem" key={run}>Cannot read the media of run {run}.</p>
      ))}
      {answer.hasMoreRuns && (
        <p class="media-notice">
          Showing the first {answer.runs.length} visible runs that have media. Hide some to see the others.
        </p>
      )}
      {answer.sections.map((section) => (
        <Section key={section} section={section} ids={answer.runs} namesRuns={runs.length > 1} />
      ))}
      {answer.sections.length === 0 && isLoading && <p class="none">Loading…</p>}
      {answer.sections.length === 0 && !isLoading && answer.omitted === '' && (
        <Empty isFiltered={answer.runs.length > 0} />
      )}
      <Pager of="sections" page={answer.page} pages={answer.pages} turn={setPage} />
    </div>
  )
}

const Empty = ({ isFiltered }: { isFiltered: boolean }): JSX.Element =>
  isFiltered ? (
    <p class="none">No media matches the search.</p>
  ) : (
    <div class="empty">
      <h2>No media</h2>
      <p>
        Log some with <code>run.image()</code>, <code>run.video()</code>, <code>run.audio()</code>,{' '}
        <code>run.table()</code> or <code>run.figure()</code>.
      </p>
    </div>
  )

interface SectionProps {
  section: string
  ids: readonly string[]
  namesRuns: boolean
}

function Section({ section, ids, namesRuns }: SectionProps): JSX.Element {
  // Null follows the newest step of a live run.
  const isOwn = (one: string): boolean => one.slice(one.indexOf(':') + 1) === section
  const chosen = Number.parseInt(view.value.mediaSteps.find(isOwn) ?? '', 10)
  const step = Number.isNaN(chosen) ? null : chosen
  const setStep = (next: number | null): void => {
    const others = view.peek().mediaSteps.filter((one) => !isOwn(one))
    go({ mediaSteps: next === null ? others : [...others, `${next}:${section}`] })
  }
  const [page, setPage] = useState(0)
  const { filter } = view.value
  const { answer, error, isLoading } = useMedia(ids, { show: 'section', section, filter, step, page })
  const title = section || 'Media'
  const tiles = answer?.cards.flatMap((card) => card.tiles) ?? []
  const runs = [...new Set(tiles.map(({ run }) => run))]
  const ends = answer === null ? [] : [answer.steps.find((one) => one >= 0), answer.step, answer.steps.at(-1)]
  const labels = useStepLabels([
    ...runs.flatMap((run) => ends.map((one) => ({ run, step: one ?? null }))),
    ...tiles.map(({ run, file }) => ({ run, step: file?.step ?? null })),
  ])
  return (
    <section class="media-section" aria-label={title} aria-busy={isLoading}>
      <div class="media-bar">
        <h2 class="ellipsis">
          {title} {answer !== null && <span class="badge">{count(answer.names)}</span>}
        </h2>
        {answer !== null && (
          <>
            <Steps
              {...{ title, answer, runs, labels }}
              wanted={isLoading ? step : answer.step}
              choose={setStep}
            />
            <span class="spacer" />
            <Pager of={title} page={answer.page} pages={answer.pages} turn={setPage} />
            {answer.cards.some(({ kind }) => kind === 'image') && <SizeChoice />}
          </>
        )}
      </div>
      {error !== '' && <p class="problem">Cannot load the media: {error}</p>}
      <div class="media-cards">
        {answer?.cards.map((card) => (
          <Card key={card.name} card={card} namesRuns={namesRuns} labels={labels} />
        ))}
      </div>
    </section>
  )
}

const SizeChoice = (): JSX.Element => (
  <select
    aria-label="Image size"
    value={imageSize.value}
    onChange={({ currentTarget }) => {
      imageSize.value = Number(currentTarget.value)
    }}
  >
    {Object.entries(SIZES).map(([name, pixels]) => (
      <option key={name} value={pixels}>
        {name}
      </option>
    ))}
  </select>
)

interface StepsProps {
  title: string
  answer: MediaAnswers['section']
  runs: readonly string[]
  labels: StepLabels
  /** Where the slider stands, which is ahead of `answer` while it moves. Null: at the end. */
  wanted: number | null
  choose: (step: number | null) => void
}

function Steps({ title, answer, runs, labels, wanted, choose }: StepsProps): JSX.Element | null {
  const { steps, step, previous, next } = answer
  // What is being typed must survive the updates of a live run.
  const [typed, setTyped] = useState<string | null>(null)
  if (steps.length < 2) return null
  const at = Math.max(0, steps.findLastIndex((one) => one <= (wanted ?? Infinity)))
  const [run = ''] = runs
  // The slider moves all runs to one stored step, so it has an x only if they agree on it.
  const x = labels.value({ run, step })
  const axis = x !== null && runs.every((one) => labels.value({ run: one, step }) === x) ? labels.name : null
  const textOf = (one = NO_STEP): string =>
    one === NO_STEP ? 'no step' : axis === null ? `step ${count(one)}` : labels.text({ run, step: one })
  const enter = (text: string): void => {
    if (text === '') choose(null)
    else if (axis === null && /^\d+$/.test(text)) choose(Number(text))
    // The request for the run list reports connection problems.
    else if (axis !== null && Number.isFinite(+text)) stepAtAxis(run, axis, +text).then(choose, () => {})
  }
  const button = (label: string, sign: string, to: number | null): JSX.Element => (
    <button
      type="button"
      class="icon"
      aria-label={label}
      title={label}
      disabled={to === null}
      onClick={() => choose(to === steps.at(-1) ? null : to)}
    >
      {sign}
    </button>
  )
  return (
    <div class="media-steps">
      {button('Previous step', '‹', previous)}
      <Slider
        name={title}
        length={steps.length}
        text={textOf(steps[at])}
        at={at}
        choose={(place) => choose(place === null ? null : steps[place]!)}
      />
      {button('Next step', '›', next)}
      <label class="field">
        {axis ?? 'Step'}
        <input
          inputMode={axis === null ? 'numeric' : 'decimal'}
          value={typed ?? (axis && x) ?? (step === NO_STEP ? '' : step)}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
          onChange={({ currentTarget }) => {
            enter(currentTarget.value.replace(/[,_\s≈]/g, ''))
            setTyped(null)
          }}
        />
      </label>
    </div>
  )
}
