/** How lists and filters grow with the number of runs and of metric names, beside Trackio's list of runs. */
import { linkSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BENCH_PYTHON, benchPath, RANKZERO, readStatus } from '../kit.js'
import { lower } from '../long/definitions.js'
import { runIdAt } from '../long/generate.js'
import { PYTHON, Workspace } from '../long/workspace.js'

const START = Date.UTC(2026, 0, 1)
const [RUNS_GROWTH, NAMES_GROWTH] = [5, 2]
export const PAGE_MB = 1
/** Other load only adds CPU time, so the least of the rounds counts. */
const [ROUNDS, GUARD_ROUNDS_MAX] = [4, 6]
const SHAPES = {
  base: { runs: 100, names: 50 },
  many: { runs: 10_000, names: 50 },
  wide: { runs: 100, names: 10_000 },
}
/** With the catalog, a list of `many` costs about 3 times that of `base`; without it, far more. */
const GUARD_SHAPES = { ...SHAPES, many: { runs: 2500, names: 50 }, wide: { runs: 100, names: 5000 } }
const GUARD_RUNS_GROWTH = 4.5
const ONE_RUN_NAMES = [1000, 50_000]
/** One run in 20 matches. */
const FILTER = 'lr=0.1 loss<0.2'

const trainer = (names) => `
import rankzero
run = rankzero.init(project="bench", config={"lr": 0.1, "seed": 0})
names = ["grad_norm/layers.%d.mlp.experts.%d" % divmod(i, 128) for i in range(${names - 1})]
run.log({**{name: 1 / (i + 3) for i, name in enumerate(names)}, "loss": 0.1}, step=0)`

/** Returns the directory that contains one real run. */
async function realRun(space, names, ranks) {
  const dir = space.newDirectory()
  await space.measure([
    ...RANKZERO,
    'run',
    '--dir',
    dir,
    '--nproc',
    `${ranks}`,
    '--',
    PYTHON,
    '-c',
    trainer(names),
  ])
  return dir
}

/** Copies of a real run, each with its own name, hyperparameters and loss. They share its ledger. */
export async function directoryOf(space, { runs, names }) {
  const parent = await realRun(space, names, names > 1000 ? 1 : 8)
  const source = join(
    parent,
    readdirSync(parent).find((name) => !name.startsWith('.')),
  )
  const status = { ...readStatus(source), crc: undefined }
  const dir = space.newDirectory()
  for (let n = 0; n < runs; n++) {
    const startedAt = START + 60_000 * n
    const run = runIdAt(startedAt)
    mkdirSync(join(dir, run))
    linkSync(join(source, 'ledger.sqlite'), join(dir, run, 'ledger.sqlite'))
    const text = JSON.stringify({
      ...status,
      run,
      key: run,
      name: `trial-${n}`,
      startedAt,
      endedAt: startedAt + 5e4,
      params: Object.entries({
        lr: 0.1 / 10 ** (n % 4),
        seed: n,
      }).map(([key, value]) => ({
        key,
        value,
      })),
      metrics: status.metrics.map((one) =>
        one.metric === 'loss'
          ? {
              ...one,
              value: (n % 5) / 4,
            }
          : one,
      ),
    })
    writeFileSync(join(dir, run, 'status.json'), text)
  }
  return { dir, runs, matching: runs / 20 }
}

function checked(cost, what, found, expected) {
  if (found !== expected) throw new Error(`${what} has ${found} runs instead of ${expected}`)
  return cost
}

async function listed(space, dir, expected, ...options) {
  const cost = await space.measure([...RANKZERO, 'runs', '--dir', dir, ...options])
  return checked(cost, 'rankzero runs', cost.output.match(/ finished /g)?.length, expected)
}

async function printed(space, command, expected) {
  const cost = await space.measure(command)
  return checked(cost, command[0], Number(cost.output.trim().split('\n').at(-1)), expected)
}

/** Starts the server and makes the requests of the run table: its first page, or also all that follow. */
async function dashboard(space, { dir, runs }, isWhole) {
  const command = [...RANKZERO, 'ui', '--dir', dir, '--port', '0', '--no-token']
  const sizes = []
  let found = 0
  const cost = await space.measureServer(command, async (url) => {
    const get = async (path) => {
      const text = await (await fetch(new URL(`api/${path}`, url))).text()
      sizes.push(Buffer.byteLength(text))
      return JSON.parse(text)
    }
    let page = await get('run-page')
    while (page.isPart) page = await get('run-page?next=1')
    found = isWhole ? 0 : page.total
    const columns = new URLSearchParams(page.metrics?.map((name) => ['metric', name]))
    if (page.metrics !== null) columns.set('columns', '1')
    for (let more = { now: 0, isPart: isWhole }; more.isPart; found += more.runs.length) {
      more = await get(`run-changes?next=1&since=${more.now}&${columns}`)
    }
  })
  return checked({ ...cost, mb: sizes.reduce((a, b) => a + b) / 1e6 }, 'the dashboard', found, runs)
}

const OPERATIONS = {
  list: (space, { dir, runs }) => listed(space, dir, runs),
  filter: (space, { dir, matching }) => listed(space, dir, matching, '--filter', FILTER),
  'Python filter': (space, { dir, matching }) => {
    const code = `import rankzero; print(len(rankzero.runs(${JSON.stringify(dir)}, filter="${FILTER}")))`
    return printed(space, [PYTHON, '-c', code], matching)
  },
  'Node filter': (space, { dir, matching }) => {
    const code = `const { runs } = await import(${JSON.stringify(benchPath('../dist/read.js'))})
      console.log(runs(${JSON.stringify({ dir, filter: FILTER })}).length)`
    return printed(space, [process.execPath, '--input-type=module', '-e', code], matching)
  },
  'dashboard, first page': (space, runs) => dashboard(space, runs, false),
  'dashboard, all pages': (space, runs) => dashboard(space, runs, true),
}

/** The cheapest of repeated calls for each subject. An earlier call fills the catalog. */
async function leastOf(subjects, operation, isEnough = (_, round) => round >= ROUNDS) {
  const first = []
  for (const subject of subjects) first.push(await operation(subject))
  const least = subjects.map(() => ({ cpu: Infinity }))
  for (let round = 1; round === 1 || !isEnough(least, round - 1); round++) {
    for (const [i, subject] of subjects.entries()) {
      const cost = await operation(subject)
      if (cost.cpu < least[i].cpu) least[i] = cost
    }
  }
  return { first, least }
}

async function directoriesOf(space, shapes) {
  const all = []
  for (const shape of Object.values(shapes)) all.push(await directoryOf(space, shape))
  return all
}

async function trackioLists(space) {
  const measures = {}
  for (const shape of Object.values(SHAPES)) {
    const command = [
      'unshare',
      '--net',
      BENCH_PYTHON,
      benchPath('growth/runs_trackio.py'),
      space.newDirectory(),
    ]
    await space.measure([...command, 'fill', `${shape.runs}`, `${shape.names}`])
    const costs = []
    for (let round = 0; round < 2; round++) costs.push(await printed(space, [...command, 'list'], shape.runs))
    measures[`Trackio list, ${labelOf(shape)}`] = Math.min(costs[0].cpu, costs[1].cpu)
  }
  return measures
}

const labelOf = ({ runs, names }) => `${runs.toLocaleString('en')} runs × ${names.toLocaleString('en')} names`
const perShape = (name, value) =>
  Object.values(SHAPES).map((shape, i) => [`${name}, ${labelOf(shape)}`, value(i)])

export const TRIAL = {
  name: 'growth-runs',
  title: 'repeated lists and filters of 100 and 10,000 runs, with 50 and 10,000 names, beside Trackio',
  needs: 'venv',
  measures: Object.fromEntries([
    ...Object.keys(OPERATIONS).flatMap((name) => [
      ...perShape(name, () => lower('CPU-s')),
      [`${name}, growth with runs`, lower('×', RUNS_GROWTH)],
      [`${name}, growth with names`, lower('×', NAMES_GROWTH)],
    ]),
    ...perShape('list without a catalog', () => lower('CPU-s')),
    ...perShape('first page', () => lower('MB', PAGE_MB)),
    ...perShape('all pages', () => lower('MB')),
    ...perShape('dashboard memory', () => lower('MB')),
    ['filter of one run, 50,000 / 1,000 names', lower('×', NAMES_GROWTH)],
    ...perShape('Trackio list', () => lower('CPU-s')),
  ]),
}

export const measure = () =>
  Workspace.use(async (space) => {
    const directories = await directoriesOf(space, SHAPES)
    const costs = {}
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      costs[name] = await leastOf(directories, (runs) => operation(space, runs))
    }
    const single = []
    for (const names of ONE_RUN_NAMES) single.push(await realRun(space, names, 1))
    const [narrow, wide] = (await leastOf(single, (dir) => listed(space, dir, 1, '--filter', FILTER))).least
    const pages = costs['dashboard, all pages'].least
    return {
      ...Object.fromEntries([
        ...Object.entries(costs).flatMap(([name, { least }]) => [
          ...perShape(name, (i) => least[i].cpu),
          [`${name}, growth with runs`, least[1].cpu / least[0].cpu],
          [`${name}, growth with names`, least[2].cpu / least[0].cpu],
        ]),
        ...perShape('list without a catalog', (i) => costs.list.first[i].cpu),
        ...perShape('first page', (i) => costs['dashboard, first page'].least[i].mb),
        ...perShape('all pages', (i) => pages[i].mb),
        ...perShape('dashboard memory', (i) => pages[i].memory),
      ]),
      'filter of one run, 50,000 / 1,000 names': wide.cpu / narrow.cpu,
      ...(await trackioLists(space)),
    }
  })

/** The size of the dashboard's first page for `many` runs or for `wide` ones, once the catalog is filled. */
export const firstPageMB = (shape) =>
  Workspace.use(async (space) => {
    const runs = await directoryOf(space, GUARD_SHAPES[shape])
    await OPERATIONS.list(space, runs)
    return (await dashboard(space, runs, false)).mb
  })

/** Returns { name, bound, now } for the growth of each operation. */
export const guard = () =>
  Workspace.use(async (space) => {
    const directories = await directoriesOf(space, GUARD_SHAPES)
    const [base, ...grown] = Object.values(GUARD_SHAPES).map(labelOf)
    const bounds = [GUARD_RUNS_GROWTH, NAMES_GROWTH]
    const growthOf = (least) => least.slice(1).map(({ cpu }) => cpu / least[0].cpu)
    const isEnough = (least, round) =>
      round >= GUARD_ROUNDS_MAX || (round >= 2 && growthOf(least).every((now, i) => now <= bounds[i]))
    const rows = []
    for (const name of ['list', 'filter', 'dashboard, first page']) {
      const { least } = await leastOf(directories, (runs) => OPERATIONS[name](space, runs), isEnough)
      for (const [i, now] of growthOf(least).entries()) {
        rows.push({ name: `${name}, CPU of ${grown[i]} / ${base}`, bound: bounds[i], now })
      }
    }
    return rows
  })
