/**
 * Backend comet: a run as one experiment of a Comet server (research: what the vendor's SDK was recorded to
 * send).
 *
 * In: rows, texts, the picture of the run. Out: metrics, output, parameters, others, signs of life, an end.
 * Invariants: a batch has the same bytes whenever it is built; the API key comes from the environment of this
 * process and goes into requests only; all calls of the run share one budget.
 * At least once in an ambiguous failure, as identical bytes; an amendment is a newer value of its step.
 */
import { existsSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { contentOf } from '../../artifact/index.ts'
import { monotonicMs, wallMs } from '../../base/clock.ts'
import type { Key } from '../../config/keys.ts'
import type { Rate } from '../../config/kinds.ts'
import type { Connect } from '../../http/index.ts'
import { COMET_SERIES_POINTS } from '../../base/limits.ts'
import {
  COMET_AGE_MS, COMET_BATCH_BYTES, COMET_METRICS_BATCH, COMET_OUTPUT_BATCH, COMET_CHECK_MS,
} from './limits.ts'
import type { TrackerChoices } from '../../record/destination.ts'
import { contentOfAsset } from '../../record/index.ts'
import { AssetWriter } from '../asset-writer.ts'
import { Budget, burstOf } from '../core-budget.ts'
import { ownerOf } from '../core-destination.ts'
import { encoded, type RankSeries } from '../core-series.ts'
import type {
  Archive, Backend, BackendCheck, BackendPlace, Capabilities, Leftover, Pace, StreamCounts, StreamPoint,
  StreamRow, StreamText, Writer, Finding,
} from '../port.ts'
import { withReceipt } from '../receipt.ts'
import { VersionWriter } from '../version-writer.ts'
import { Members, writeArchive } from './archive.ts'
import { abandonedTails } from '../core-abandoned-tails.ts'
import { countsWriter, pageOf, Uploads } from './assets.ts'
import { Batches } from './batches.ts'
import { check } from './check.ts'
import { extentLine, factLines, metricLine, outputLine } from './core-archive.ts'
import { assetIdOf, assetLine, graphLine, isGraph, isPage, pageLine, unlabelled } from './core-assets.ts'
import { codeAsset, codeWarning, sourcesOf } from './core-code.ts'
import { fileOf } from './core-counts.ts'
import { rootOf, serverOfKey } from './core-names.ts'
import { metricsBody, outputBody, type Kind, askWorkspaces } from './core-requests.ts'
import { lineOf, metricsOf, pointValue, systemOf, type MetricValue } from './core-values.ts'
import { Experiment, type ExperimentOptions } from './experiment.ts'
import { apiKeyOf, Http, type HttpOptions } from './http.ts'
import { isAnswer } from '../../http/core-answer.ts'
import { callText } from '../core-outcome.ts'
import { isDenied, messageOf, SERVER_VARIABLE } from './core-answer.ts'
import { verify } from './verify.ts'
import { VersionUpload } from './version-upload.ts'

const BUDGETS = ['calls', 'metric', 'parameter', 'output', 'other'] as const

/** What this process needs to be let in. */
export interface CometAccess {
  key: Key
  /** Of a gateway before the server; null: it wants none. */
  header: { name: string; value: string } | null
  renew?: HttpOptions['renew']
  connect: Connect
}

/** Not what the SDK would ask a secret manager by, with programs of its own. */
export const usableKey = (key: Key): Key => 'value' in key && key.value.startsWith('_SECRET_-') ? {
  why: 'COMET_API_KEY holds a secret manager reference, which only the Comet SDK can resolve: set it to the '
    + 'API key itself, or configure a command that prints the key: "cometApiKey": { "command": ["program", '
    + '…] } in ~/.rankzero/config.json',
} : key

export function cometBackend(
  place: BackendPlace, dir: string, access: CometAccess, choices: () => TrackerChoices = () => ({}),
): Backend {
  const { key } = access
  const owner = (): string => ownerOf(place, 'workspace', choices().cometWorkspace)
  const rates = Object.fromEntries(BUDGETS.map((kind) => [kind, rateOf(place[kind])])) as Rates
  let lazy: Parts | null = null
  let quietMs = Infinity
  let view: ExperimentOptions['view'] = () => null
  const parts = (): Parts => {
    lazy ??= make(place, dir, access, new Budget(rates, quietMs, monotonicMs()), {
      view: () => view(), workspace: () => owner() || null, off: () => choices().cometOff ?? [],
    })
    return lazy
  }
  const pace = (): Pace => parts().budget.pace(batches.singly ? 'calls' : 'metric', monotonicMs())
  const batches = new Batches(() => parts().experiment)
  const uploads = new Uploads(() => parts().experiment, dirname(dir))
  const assets = new AssetWriter(uploads, dirname(dir))
  const domainOf = (workspace = ''): string => `comet ${serverOf(place, key)} ${workspace}`
  return {
    name: 'comet',
    domain: domainOf(place['workspace']),
    owner: () => lazy?.experiment.workspace ?? owner(),
    announce: (_, quiet) => { quietMs = quiet },
    useExtras: (given) => { view = given },
    status(picture) {
      parts().experiment.status(picture)
      return true
    },
    use() {
      const { budget, experiment, http } = parts()
      const { fault } = experiment
      const warnings = [
        experiment.warning, experiment.tailsWarning, codeWarning(view()), assets.warning, http.client.warning,
      ]
      const warning = warnings.filter((text) => text !== '').join('; ')
      return { budget: budget.use('calls', monotonicMs()), fault, warning, calls: http.client.calls.view() }
    },
    preflight: () => preflight(parts().http, key, owner),
    factsSent: () => lazy?.experiment.factsSent ?? 0,
    hurry: (isPatient) => parts().budget.hurry(isPatient),
    rows: { ...rowWriter(() => parts().experiment, batches, place, rates), pace },
    texts: textWriter(() => parts().experiment, batches, rates),
    assets,
    versions: versionWriter(() => parts().experiment, dirname(dir), () => domainOf(owner())),
    counts: countsWriter(() => parts().experiment, uploads),
    systems: { ...valueWriter(() => parts().experiment, 'system', systemOf, place, rates), pace },
    points: { ...valueWriter(() => parts().experiment, 'point', pointValues, place, rates), pace },
    offline: place['offline'] === 'yes',
    archive: archiveOf(() => parts().experiment, place, dir),
    verify: (sent) => verify(parts().experiment, sent, rankSeriesOf(place)),
    leave: (status) => parts().experiment.leave(status),
    close: () => lazy?.experiment.close(),
  }
}

type Rates = Record<typeof BUDGETS[number], Rate>
interface Parts { experiment: Experiment; budget: Budget<Kind | 'calls'>; http: Http }

/** For `doctor`. */
export function checkComet(
  place: BackendPlace, project: string, access: CometAccess,
): Promise<BackendCheck> {
  const server = rootOf(serverOf(place, access.key))
  return check({ server, ...access, workspace: place['workspace'] || null, project })
}

const serverOf = (place: BackendPlace, key: Key): string =>
  place['server'] || serverOfKey(apiKeyOf(key)) || 'https://www.comet.com'

function make(
  place: BackendPlace, dir: string, { key, ...more }: CometAccess, budget: Parts['budget'],
  chosen: Pick<ExperimentOptions, 'view' | 'workspace' | 'off'>,
): Parts {
  const http = new Http({
    server: rootOf(serverOf(place, key)), apiKey: apiKeyOf(key), budget, ...more,
    contentOf: (content) => contentOf(dirname(dir), content),
  })
  const tags = (place['tags'] ?? '').split(',').filter((tag) => tag !== '')
  const code = new Uploads(() => experiment, dirname(dir))
  const experiment: Experiment = new Experiment({
    http, apiKey: key, tags, ...chosen, tails: (status) => abandonedTails(status, place),
    upload: (asset, signal, text) => code.send(asset, signal, text),
  })
  return { budget, http, experiment }
}

/** `15000/3600000`: so many in so many ms. */
function rateOf(text: string | undefined): Rate {
  const [max, windowMs] = (text ?? '').split('/').map(Number)
  return { max: max || Infinity, windowMs: windowMs || 1 }
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()

const can = (rate: Rate, batch: number): Omit<Capabilities, 'amends' | 'eager'> => ({
  rowsMax: batch, valuesMax: Math.min(batch, burstOf(rate)), bytesMax: COMET_BATCH_BYTES, ageMs: COMET_AGE_MS,
})

function rowWriter(
  experiment: () => Experiment, batches: Batches, place: BackendPlace, rates: Rates,
): Writer<StreamRow> {
  const choice = rankSeriesOf(place)
  return {
    can: { ...can(rates.metric, COMET_METRICS_BATCH), amends: true, eager: true, ranks: choice !== 'none',
      passes: true, pointsMax: pointsMaxOf(place), addedAt: Number(place['addedAt'] ?? 0) },
    encode: (row) => encoded(metricsOf(row, choice), row.row.value !== null),
    pack: (parts) => encoder.encode(metricsBody(experiment().key, textsOf(parts))),
    open: () => experiment().open('row'),
    write: (bytes, signal, isFound) => batches.metrics(bytes, signal, isFound),
    end: (status, signal) => experiment().end(status, signal),
  }
}

const pointsMaxOf = (place: BackendPlace): number => Number(place['points']) || COMET_SERIES_POINTS
const pointValues = (point: StreamPoint): MetricValue[] => [pointValue(point)]

/** Metrics that are no rows. */
function valueWriter<Item>(
  experiment: () => Experiment, kind: 'system' | 'point', valuesOf: (item: Item) => MetricValue[],
  place: BackendPlace, rates: Rates,
): Writer<Item> {
  const batches = new Batches(experiment)
  return {
    can: { ...can(rates.metric, COMET_METRICS_BATCH), amends: true, pointsMax: pointsMaxOf(place) },
    encode: (item) => encoded(valuesOf(item)),
    pack: (parts) => encoder.encode(metricsBody(experiment().key, textsOf(parts))),
    open: () => experiment().open(kind),
    write: (bytes, signal, isFound) =>
      batches.metrics(kind === 'system' ? permittedBatch(experiment(), bytes) : bytes, signal, isFound),
    end: () => Promise.resolve({ is: 'done' }),
  }
}

/** Not in `encode`: a batch must keep its bytes, although a later job may turn more off. */
function permittedBatch(experiment: Experiment, bytes: Uint8Array): Uint8Array {
  const { values } = JSON.parse(decoder.decode(bytes)) as { values: MetricValue[] }
  const texts = experiment.permitted(values).map((value) => JSON.stringify(value))
  return encoder.encode(metricsBody(experiment.key, texts))
}

function textWriter(experiment: () => Experiment, batches: Batches, rates: Rates): Writer<StreamText> {
  return {
    can: { ...can(rates.output, COMET_OUTPUT_BATCH), amends: true, eager: false },
    encode: (text) => ({ data: encoder.encode(JSON.stringify(lineOf(text))), values: 1 }),
    pack: (parts) => encoder.encode(outputBody(experiment().key, textsOf(parts))),
    open: () => experiment().open('text'),
    write: (bytes, signal, isFound) => batches.output(bytes, signal, isFound),
    end: () => Promise.resolve({ is: 'done' }),
  }
}

const versionWriter = (experiment: () => Experiment, parent: string, domain: () => string): VersionWriter =>
  new VersionWriter({
    get sentBytes() { return experiment().sentBytes },
    keepsOrder: true,
    open: () => experiment().open('asset'),
    send: (stored, signal) => withReceipt(parent, domain(), stored.version, (receiptFile) =>
      new VersionUpload({ ...stored, experiment: experiment(), parent, receiptFile, signal }).send()),
  }, parent)

function archiveOf(experiment: () => Experiment, place: BackendPlace, dir: string): Archive {
  const choice = rankSeriesOf(place)
  const path = (): string => join(dir, `comet-${experiment().key}.zip`)
  async function* lines(
    leftovers: AsyncIterable<Leftover>, members: Members,
  ): AsyncGenerator<string> {
    for (const line of factLines(experiment().facts(), wallMs())) yield line
    const { run } = experiment()
    for (const [path, source] of sourcesOf(experiment().view())) {
      const asset = codeAsset(path, source)
      const member = members.addText(asset.sha256, source)
      if (member !== null) yield assetLine(asset, assetIdOf(run, asset), member, wallMs())
    }
    const extent = { run, row: 0, text: 0, system: 0, point: 0 }
    for await (const one of leftovers) {
      if ('text' in one) {
        extent.text = one.text.n
        yield outputLine(lineOf(one.text))
      } else if ('system' in one) {
        extent.system = one.system.n
        for (const value of experiment().permitted(systemOf(one.system))) yield metricLine(value) ?? ''
      } else if ('point' in one) {
        extent.point = one.point.n
        yield metricLine(pointValue(one.point)) ?? ''
      } else if ('asset' in one) {
        const asset = experiment().view() === null ? unlabelled(one.asset) : one.asset
        const content = contentOfAsset(asset)
        const html = isPage(asset) ? await pageOf(dirname(dir), content!) : null
        if (typeof html === 'string') yield pageLine(html)
        const graph = isGraph(asset) ? await pageOf(dirname(dir), content!) : null
        if (typeof graph === 'string') yield graphLine(graph)
        // What is not here, or too much for one file, stays with the run: `sync` sends it.
        const member = html === null ? members.add(content) : null
        if (member !== null) yield assetLine(asset, assetIdOf(run, asset), member, one.asset.time)
      } else if ('counts' in one) {
        yield countsLine(one.counts, run, members)
      } else {
        extent.row = one.row.n
        for (const value of metricsOf(one.row, choice)) yield metricLine(value) ?? ''
      }
    }
    yield extentLine(extent, wallMs())
  }
  return {
    path: () => existsSync(path()) ? path() : null,
    write(leftovers, status) {
      experiment().over(status)
      const members = new Members(dirname(dir))
      return writeArchive(path(), experiment().archiveHead(), lines(leftovers, members), members)
    },
    remove: () => { rmSync(path(), { force: true }) },
  }
}

/** '': it is nothing that Comet shows, or too much for one file; `sync` says which. */
function countsLine(counts: StreamCounts, run: string, members: Members): string {
  try {
    const file = fileOf(counts)
    const member = file && members.addText(file.asset.sha256!, file.text)
    if (file === null || member === null) return ''
    return assetLine(file.asset, assetIdOf(run, file.asset), member, counts.time)
  } catch {
    return ''
  }
}

const rankSeriesOf = (place: BackendPlace): RankSeries => (place['rankSeries'] ?? 'none') as RankSeries

/** A row may have nothing to say in Comet: rank 0's view without rank 0. */
const textsOf = (parts: readonly Uint8Array[]): string[] =>
  parts.filter(({ length }) => length > 0).map((part) => decoder.decode(part))

// Checks server, API key and workspace with one request, within the budget of the run.

const error = (what: string, remedy = ''): Finding[] => [{ level: 'error', what, remedy }]

async function preflight(http: Http, key: Key, owner: () => string): Promise<Finding[]> {
  if ('why' in key) return error(key.why)
  const { server } = http.client
  const got = await http.call(askWorkspaces, AbortSignal.timeout(COMET_CHECK_MS))
  if ('waitMs' in got) return []
  if (!isAnswer(got)) return error(callText(got, `cannot reach ${server}`, SERVER_VARIABLE))
  const said = messageOf(got, 'workspaces')
  if (isDenied(got)) return error(`the server rejected the API key: ${said}`, 'check COMET_API_KEY')
  // A busy server says nothing about the configuration.
  if (got.status === 429 || got.status >= 500) return []
  const names = got.body?.['workspaceNames']
  if (!Array.isArray(names)) {
    return error(`${server} does not respond like a Comet server: ${said}`, `check ${SERVER_VARIABLE}`)
  }
  const workspace = owner()
  if (workspace === '' || names.includes(workspace)) return []
  return error(
    `the API key has no access to workspace ${workspace}`,
    `set --workspace or COMET_WORKSPACE to one of: ${names.join(', ')}`,
  )
}
