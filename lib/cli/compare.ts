/** `rankzero compare`: what differs between runs, and from which step on. */
import { Option, type Command } from 'commander'
import { EXIT, RankzeroError } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import { brief, say } from '../base/terminal.ts'
import { RunReader } from '../read.ts'
import {
  type AtStep,
  compareSeries,
  compareSummaries,
  type Difference,
  differingParams,
  differingProvenance,
  differingWords,
  type MetricComparison,
  type Series,
} from '../reader/core-compare.ts'
import { textOf } from '../reader/core-filter-fields.ts'
import { titleOf } from '../reader/core-labels.ts'
import { findRun, type FoundRun } from '../reader/find-run.ts'
import { readRun } from '../reader/run-summary.ts'
import { Viewer } from '../reader/status-watcher.ts'
import { globMatcher } from '../record/glob.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import type { MetricStatus, RunStatus } from '../record/run-status.ts'
import { sortNaturally } from '../ui/model/core-search.ts'
import { command, dirOf, type Exit, repeated, type Shared } from './define.ts'
import { table } from './io/output.ts'
import { streamSink } from './io/sink.ts'

interface Flags extends Shared {
  metric?: string[]
  tolerance?: string
  check?: true
  diff?: true
  json?: true
}

/** `checked`: whether a difference fails `--check`. `overall`: of a rate, the figure of each run. */
type Metric = {
  metric: string
  role: string
  checked: boolean
  overall?: (number | null)[]
} & MetricComparison
type Section = 'params' | 'code' | 'packages' | 'variables' | 'hardware'

interface Comparison extends Record<Section, Difference[]> {
  runs: { run: string; name: string; key: string | null }[]
  tolerance: number
  metrics: Metric[]
  summary: (Difference & { differs: boolean; checked: boolean })[]
}

/** They measure the machine, so no two runs agree. */
const TIMINGS = /^(sys|torch|time)\//
/** The same holds for these metrics of Hugging Face's Trainer, but they are shown. */
const TRAINER_TIMINGS = new RegExp(
  '^(train|eval|test)[/_](.+_)?' +
    '(runtime|(samples|steps|tokens)_per_second|(jit_compilation|model_preparation)_time)$',
)
const TITLES: Record<Section, string> = {
  params: 'hyperparameter',
  code: 'code',
  packages: 'package',
  variables: 'variable',
  hardware: 'hardware',
}
const CELL_CHARS_MAX = 60

export const compareCommand = (exit: Exit): Command =>
  command('compare')
    .description(
      'Show the hyperparameters, code, packages, variables and hardware that differ between runs, each ' +
        'metric at the last step that all runs have, and the first step at which it differs. Values are ' +
        'matched by the x axis that all runs declare, or else by step.',
    )
    .argument('<RUN...>', 'Two or more runs')
    .option(
      '--metric <GLOB>',
      'Compare only metrics and summary values that match GLOB; ' +
        'repeatable (default: all but sys/*, torch/* and time/*)',
      repeated,
    )
    .option('--tolerance <X>', 'Ignore absolute differences up to X (default: 0)')
    .option(
      '--check',
      'Exit with status 1 if a metric differs or has other steps, or if there is none. ' +
        'Summary values and timings count only if --metric selects them',
    )
    .option(
      '--json',
      'Print one JSON object: runs, params, code, packages, variables, hardware, metrics, summary, tolerance',
    )
    .addOption(
      new Option(
        '--diff',
        'Print only the changes from the code of the first run to that of the second. ' +
          'RUN@N is the Nth launch of RUN',
      ).conflicts(['metric', 'tolerance', 'check', 'json']),
    )
    .addHelpText('after', '\nExample:\n  rankzero compare dp8 tp2-dp4 --metric loss --tolerance 1e-3 --check')
    .action(async (words: string[], flags: Flags) => {
      if (words.length < 2)
        throw new RankzeroError('USAGE', 'compare needs two runs or more', 'name another run')
      const tolerance = toleranceOf(flags.tolerance ?? '0')
      const found = words.map((word) => findLaunch(dirOf(flags), word))
      if (flags.diff) return (await import('./code-diff.ts')).printCodeDiff(found)
      if (found.some(({ launch }) => launch !== undefined)) {
        const remedy = 'add --diff, or see their other changes with rankzero status'
        throw new RankzeroError('USAGE', 'only the code of launches can be compared', remedy)
      }
      const comparison = await compare(found, flags.metric, tolerance)
      const sink = streamSink(process.stdout)
      await sink.write(flags.json ? `${JSON.stringify(comparison, asJson)}\n` : tablesOf(comparison))
      await sink.end()
      const metrics = [...comparison.metrics, ...comparison.summary].filter(({ checked }) => checked)
      if (metrics.length === 0) say('there is no metric to compare; check --metric')
      if (flags.check && (metrics.length === 0 || metrics.some((one) => one.differs))) exit(EXIT.unbalanced)
    })

/** `RUN@N` is a launch, unless a run has that name. */
function findLaunch(dir: string, word: string): FoundRun & { launch?: number } {
  try {
    return findRun(dir, word)
  } catch (error) {
    const [, run, launch] = /^(.+)@(\d+)$/.exec(word) ?? []
    if (run === undefined || !(error instanceof RankzeroError) || error.code !== 'NO_SUCH_RUN') throw error
    return { ...findRun(dir, run), launch: Number(launch) }
  }
}

function toleranceOf(text: string): number {
  if (text.trim() !== '' && Number(text) >= 0 && Number(text) < Infinity) return Number(text)
  throw new RankzeroError('USAGE', `--tolerance is '${text}': not a number from 0`, 'pass one such as 1e-6')
}

/** JSON would turn NaN and the infinities into null, which here means a missing value. */
const asJson = (_: string, value: unknown): unknown =>
  typeof value === 'number' && !Number.isFinite(value) ? String(value) : value

async function compare(
  found: readonly FoundRun[],
  globs: string[] | undefined,
  tolerance: number,
): Promise<Comparison> {
  const readings = await Promise.all(found.map((one) => readRun(one, new Viewer(one))))
  const statuses = readings.map(({ status, summary: { run, why } }) => {
    if (status !== null) return status
    throw new RankzeroError('NOT_READABLE', `cannot read run ${run}: ${why}`, `run rankzero status ${run}`)
  })
  const series = found.map((one, at) => seriesOf(one, globs, statuses[at]?.metrics ?? []))
  const rates = overallRates(statuses)
  const metrics = sortNaturally(new Set(series.flatMap((one) => [...one.keys()]))).map((key) => {
    const [metric = '', role = DEFAULT_ROLE] = key.split('\0')
    const each = series.map((one) => one.get(key) ?? { steps: [], values: [] })
    const overall = rates.get(key)
    // A rate measures the machine too.
    const checked = globs !== undefined || !(TRAINER_TIMINGS.test(metric) || overall !== undefined)
    return { metric, role, ...compareSeries(each, tolerance), ...(overall && { overall }), checked }
  })
  const matches = globMatcher(globs ?? '*')
  const results = compareSummaries(
    readings.map(({ summary }) => summary),
    tolerance,
  ).filter(({ name }) => matches(name))
  return {
    runs: readings.map(({ summary: { run, name, key = null } }) => ({ run, name, key })),
    params: differingParams(readings.map(({ summary }) => summary)),
    ...differingProvenance(statuses),
    metrics,
    summary: results.map((one) => ({ ...one, checked: globs !== undefined })),
    tolerance,
  }
}

/** By metric and role: the figure of each run. */
function overallRates(statuses: readonly Pick<RunStatus, 'metrics'>[]): Map<string, (number | null)[]> {
  const rates = new Map<string, (number | null)[]>()
  for (const [at, { metrics }] of statuses.entries()) {
    for (const { metric, role = DEFAULT_ROLE, overall } of metrics) {
      if (overall === undefined) continue
      const key = `${metric}\0${role}`
      rates.set(key, (rates.get(key) ?? statuses.map(() => null)).with(at, overall))
    }
  }
  return rates
}

/** By metric and role. */
function seriesOf(
  found: FoundRun,
  globs: string[] | undefined,
  metrics: readonly MetricStatus[],
): Map<string, Series> {
  const all = new Map<string, Series>()
  const axes = new Set(metrics.map((one) => `${one.stepMetric ?? ''}\0${one.role ?? DEFAULT_ROLE}`))
  for (const { metric, role, step, value, x, stepMetric } of new RunReader(found).rows(globs, { x: true })) {
    if (value === null || (globs === undefined && TIMINGS.test(metric))) continue
    const key = `${metric}\0${role ?? DEFAULT_ROLE}`
    const series = all.get(key) ?? { steps: [], values: [] }
    all.set(key, series)
    series.steps.push(step)
    series.values.push(value)
    // An axis is matched by its own values, since its steps may be row numbers.
    if (stepMetric === null && !axes.has(key)) continue
    series.axis ??= { name: stepMetric ?? metric, xs: [] }
    series.axis.xs.push(stepMetric === null ? value : (x ?? NaN))
  }
  return all
}

function tablesOf({ runs, metrics, summary, ...sections }: Comparison): string {
  const isNamed = new Set(runs.map(titleOf).filter(Boolean)).size === runs.length
  const labels = runs.map((one) => printable(isNamed ? titleOf(one) : one.run))
  const all = Object.keys(TITLES) as Section[]
  const tables = all
    .filter((section) => sections[section].length > 0)
    .map((section) => table([TITLES[section], ...labels], sections[section].map(differenceRow)))
  const same = all.filter((section) => sections[section].length === 0).map((section) => TITLES[section])
  if (same.length > 0) tables.push(`no recorded difference: ${same.join(', ')}\n`)
  const head = ['metric', 'last common step', ...labels, 'first difference']
  if (metrics.length > 0) tables.push(table(head, metrics.map(metricRow)) + axisNotes(metrics))
  if (summary.length > 0) tables.push(table(['summary', ...labels], summary.map(differenceRow)))
  return tables.join('\n')
}

const AXIS_PROBLEMS = {
  'not shared': 'the runs do not declare the same axis',
  'not aligned': 'the values of the declared axis do not align',
}

function axisNotes(metrics: readonly Metric[]): string {
  const notes = Object.entries(AXIS_PROBLEMS).map(([problem, reason]) => {
    const own = metrics.filter(({ axisProblem, steps }) => axisProblem === problem && !steps.includes(0))
    const names = own.map(({ metric }) => printable(metric)).join(', ')
    return own.length === 0 ? '' : `matched by step, because ${reason}: ${names}\n`
  })
  return notes.join('')
}

function differenceRow({ name, values }: Difference): (string | null)[] {
  const texts = values.map((value) => (value === undefined ? null : printable(textOf(value))))
  const isLong = texts.some((text) => (text?.length ?? 0) > CELL_CHARS_MAX)
  if (isLong && ['command', 'launch'].includes(name) && texts.every((text) => text !== null))
    return [name, ...differingWords(texts)]
  // Long paths and lists mostly differ near their end.
  const [first = ''] = texts.filter((text) => text !== null)
  let common = 0
  while (common < first.length && texts.every((text) => text === null || text[common] === first[common]))
    common++
  const from = isLong ? Math.max(0, common - CELL_CHARS_MAX / 3) : 0
  const to = from + CELL_CHARS_MAX
  const cut = (text: string): string =>
    (from > 0 ? '…' : '') + text.slice(from, to) + (text.length > to ? '…' : '')
  return [printable(name), ...texts.map((text) => text && cut(text))]
}

function metricRow({
  metric,
  role,
  steps,
  last,
  firstDifference,
  differs,
  checked,
  stepMetric,
  overall,
}: Metric): (string | number | null)[] {
  const name = printable(role === DEFAULT_ROLE ? metric : `${metric}/role/${role}`)
  if (overall !== undefined && !checked) return [name, 'whole run', ...overall.map(brief), '(not checked)']
  const counts = steps.every((count) => count === steps[0]) ? 'the steps differ' : `${steps.join(', ')} steps`
  const verdict = firstDifference
    ? apartText(firstDifference, stepMetric)
    : differs
      ? `none, but ${counts}`
      : 'none'
  return [
    name,
    overall ? 'whole run' : last && (stepMetric === null ? last.step : positionText(last, stepMetric)),
    ...steps.map((_, at) => brief((overall ?? last?.values)?.[at] ?? null)),
    verdict + (differs && !checked ? ' (not checked)' : ''),
  ]
}

/** An axis such as the epoch has one value for many steps, so the steps follow it. */
function positionText({ step, x = step, steps = [step] }: AtStep, axis: string | null): string {
  const stored = new Set(steps).size === 1 ? `step ${step}` : `steps ${steps.join(', ')}`
  return axis === null ? stored : `${printable(axis)} ${x} (${stored})`
}

function apartText(at: AtStep, axis: string | null): string {
  const { values } = at
  const short = values.map(brief)
  const distinct = new Set(short).size === new Set(values).size ? short : values
  return `${positionText(at, axis)}: ${distinct.join(' vs ')}`
}
