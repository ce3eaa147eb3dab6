/** Trials of what only rankzero has, as data: scripts of trials/, each in a fresh process. */
import { BUDGETS as FILE_BUDGETS } from './file-operations.js'
import { TRIAL as FEATURES } from './growth/features.js'
import { TRIAL as FILES } from './growth/files.js'
import { TRIAL as LOGS } from './growth/logs.js'
import { TRIAL as NAMES } from './growth/names.js'
import { TRIAL as RESTARTS } from './growth/restarts.js'
import { TRIAL as RUNS } from './growth/runs.js'
import { LONG_TRIALS } from './long/definitions.js'

const lower = (unit, budget = null) => ({ unit, better: 'lower', ...budget && { budget } })
const higher = (unit, budget) => ({ unit, better: 'higher', ...budget && { budget } })

/** Budgets beside their measures, as the trials of peers have them. */
function own({ measures, ...trial }) {
  const budgets = Object.entries(measures).filter(([, { budget }]) => budget)
  return {
    ...trial, peers: ['rankzero'], measures,
    budgets: Object.fromEntries(budgets.map(([name, { budget }]) => [name, { rankzero: budget }])),
  }
}

/** The indexer starts 30 s after the aggregator, and `sync` indexes the rest. */
const INDEXED = { rate: 1, slowRank: 5, sync: 1, steadyAtS: 20 }

/** One aggregator under thousands of ranks, with diagnosis. Eight ranks a node; 20 s unless stated. */
const SCALES = [
  {
    name: 'indexed-4096', what: '4,096 ranks × 50 metrics × 1 step/s, one of them slow',
    args: { ranks: 4096, seconds: 80, ...INDEXED },
    budgets: { cpu: '≤ 80', named: '≤ 30' },
  },
  {
    name: 'stepless-4096', what: 'as scale-indexed-4096, but the ranks pass no step and count differently',
    args: { ranks: 4096, seconds: 80, stepless: 1, ...INDEXED },
    budgets: { cpu: '≤ 95', named: '≤ 30' },
  },
  {
    name: 'indexed-16384', what: '16,384 ranks × 50 metrics × 1 step/s, one slow; clocks at half speed',
    args: { ranks: 16384, seconds: 72, slowdown: 2, ...INDEXED, sync: 0 },
    budgets: { named: '≤ 60' },
  },
  {
    name: '4096', what: '4,096 ranks × 50 metrics × 10 steps/s', args: { ranks: 4096 },
    budgets: { seal: '≤ 1000' },
  },
  {
    name: 'straggler', what: '1,024 ranks, one node 5 s behind the others',
    args: { ranks: 1024, stragglerMs: 5000 }, budgets: { memory: '≤ 500' },
  },
  {
    name: 'gone', what: '1,040 ranks, 13 of 130 nodes lost half-way',
    args: { ranks: 1040, goneNodes: 13, seconds: 30 }, budgets: { memory: '≤ 500' },
  },
  {
    name: 'restart', what: '4,096 ranks, SIGKILL of the aggregator half-way',
    args: { ranks: 4096, restart: 1 },
  },
]

const scaleTrial = ({ name, what, args, budgets = {} }) => own({
  name: `scale-${name}`, title: `one aggregator, shared with its load: ${what}`, script: 'scale.js',
  args: Object.entries(args).map(([key, value]) => `${key}=${value}`),
  measures: {
    'ranks': higher('ranks'), 'offered': higher('points/s'), 'frames': lower('frames/s'),
    'all nodes in': lower('ms'), ...args.restart && { 'all nodes back': lower('ms') },
    'seal, p50': lower('ms'), 'seal, p99': lower('ms', budgets.seal),
    'late by': lower('ms'), 'aggregator, PSS': lower('MB', budgets.memory),
    'aggregator, CPU': lower('% of a core'),
    ...args.steadyAtS && {
      'steady, main thread': lower('% of a core'),
      'steady, all threads': lower('% of a core', budgets.cpu),
      'steady, oldest status': lower('s', '≤ 10'),
    },
    ...args.sync && { 'with all indexing, CPU': lower('% of a core') },
    ...args.slowRank && { 'straggler named after': lower('s', budgets.named) },
    'generator, CPU': lower('% of a core'), 'partial rows': lower('rows'), 'resent': lower('frames'),
    'points lost': lower('points', '0'),
  },
})

const EVERYDAY = {
  scalars: ['log() of 10 scalars on the CPU, against logging their item()', {
    'torch': lower('µs'), 'torch, relative': lower('×', '≤ 3'),
    'numpy': lower('µs'), 'numpy, relative': lower('×', '≤ 3'),
  }],
  cuda: ['log() of scalars on a simulated GPU; 1,000 against one stack and one copy', {
    '10 tensors': lower('µs'), '1,000 tensors': lower('µs'),
    'CPU, relative': lower('×', '≤ 5'), 'kernels and copies': lower('×', '≤ 2'),
  }],
  sweep: ['30 instant trials in one process, against one', {
    'CPU': lower('CPU-s'), 'CPU, relative': lower('×', '≤ 8'),
  }],
  notebook: ['CPU to read one metric of many runs into pandas', {
    'loop over 30 runs': lower('× one call', '≤ 3'), '100 runs': lower('× pyarrow', '≤ 2.5'),
  }],
}

export const STEP_FLAGS = {
  'default': [], 'no diagnosis': ['--no-diagnosis'], 'no auto-log': ['--no-auto-log'],
  'neither': ['--no-diagnosis', '--no-auto-log'],
}

export const OWN_TRIALS = [
  own({
    name: 'step', title: 'a step of a small DDP loop without rankzero, and the time that rankzero adds',
    script: 'step.js', needs: 'venv', showsRange: true,
    measures: Object.fromEntries(['wall', 'CPU'].flatMap((clock) =>
      ['no rankzero', ...Object.keys(STEP_FLAGS)].map((name) => [`${name}, ${clock}`, lower('ms')]))),
  }),
  ...Object.entries(EVERYDAY).map(([name, [title, measures]]) => (
    own({ name, title, measures, script: 'everyday.js', args: [name], needs: 'venv' }))),
  own({
    name: 'follow', title: 'from log() to follow(), after 100,000 and 1,000,000 steps', script: 'follow.js',
    measures: { 'worst': lower('ms', '≤ 1000'), 'CPU per step': lower('ms'), 'growth': lower('×', '≤ 1.3') },
  }),
  own({
    name: 'follower-cpu', title: 'following one metric of 8 ranks × 30 metrics × 10 steps/s',
    script: 'follower-cpu.js',
    measures: {
      'follower': lower('% of a core'), 'aggregator': lower('% of a core'), 'ratio': lower('×', '≤ 1.5'),
      'at the start': lower('×'),
    },
  }),
  own({
    name: 'follower-bucket', title: 'following 8 ranks × 30 metrics × 10 steps/s in a bucket',
    script: 'follower-bucket.js',
    measures: { downloaded: lower('bytes'), uploaded: lower('bytes'), ratio: lower('×', '≤ 1.5') },
  }),
  own({
    name: 'follower-backlog', title: 'export --follow of 90,000 stored rows, beside export',
    script: 'follower-backlog.js',
    measures: { follower: lower('CPU-s'), export: lower('CPU-s'), ratio: lower('×', '≤ 2.7') },
  }),
  ...SCALES.map(scaleTrial),
  ...LONG_TRIALS.map(own),
  ...[RESTARTS, NAMES, RUNS, FILES, LOGS, FEATURES].map((trial) => (
    own({ ...trial, script: 'growth.js', args: [trial.name.replace('growth-', '')] }))),
  own({
    name: 'ingest', title: 'one aggregator core: admission and durable commit',
    script: 'commit.js', args: ['admit'],
    measures: { rate: higher('points/s', '≥ 5 M') },
  }),
  own({
    name: 'merge', title: 'the same with merge and seals', script: 'commit.js', args: ['merge'],
    measures: { rate: higher('points/s', '≥ 2 M') },
  }),
  own({
    name: 'readers', title: 'commits of 32 batches on a network disk, beside readers', script: 'readers.js',
    measures: Object.fromEntries(['alone', 'one reads', 'one is stopped'].flatMap((what) =>
      [[what, higher('commits/s')], [`${what}, CPU`, lower('ms/commit')]])),
  }),
  ...['f32', 'f64'].map((values) => own({
    name: `road-${values}`, title: `4 workers at full speed, 50 metrics, values exact in ${values}`,
    script: 'road.js', args: [values],
    measures: {
      'log() to the end of rankzero run': higher('points/s'),
      'wire': lower('bytes/point', values === 'f32' ? '≤ 6' : '≤ 10'),
      'disk': lower('bytes/point', values === 'f32' ? '≤ 6' : '≤ 10'),
    },
  })),
  own({
    name: 'visible', title: 'from log() to the merged row in the status of a live run', script: 'visible.js',
    measures: { median: lower('ms'), worst: lower('ms', '≤ 1000') },
  }),
  ...['mlflow', 'tensorboard'].map((tracker) => own({
    name: `visible-${tracker}`, title: `from log() to the value in a server of ${tracker}`,
    script: 'visible.js', args: [tracker], needs: 'venv',
    measures: { median: lower('ms'), worst: lower('ms', '≤ 3000') },
  })),
  own({
    name: 'view', title: 'first chart in a browser, beside TensorBoard', script: 'view.js',
    measures: {
      'blank page': lower('s of CPU'),
      ...Object.fromEntries(['one run, 1,000 metrics', '100 runs, 10 metrics'].flatMap((data) => [
        [`${data}, rankzero`, lower('× blank page', '≤ 5')], [`${data}, TensorBoard`, lower('× blank page')],
      ])),
      'new point, median': lower('ms'), 'new point, worst': lower('ms', '≤ 3000'),
      'step panel of 1,024 ranks, worst': lower('ms', '≤ 1000'),
    },
  }),
  ...['node', 'python'].map((language) => own({
    name: `exit-${language}`,
    title: `supervised exit, ${language}, beyond that of a trainer that logs nothing`,
    script: 'exit.js', args: [language],
    measures: {
      'everything at work': lower('ms', '≤ 100'), 'agent and aggregator stopped': lower('ms', '≤ 100'),
    },
  })),
  own({
    name: 'overhead', title: '8 computing workers, with log() and with one that does nothing',
    script: 'overhead.js',
    measures: { 'run time, no-op log': lower('s'), 'run time, logging': lower('s'), 'ratio': lower('×') },
  }),
  own({
    name: 'diagnosis', title: 'CPU of a DDP rank per step of 50 ms, with diagnosis and without it',
    script: 'diagnosis.js', needs: 'venv',
    measures: { 'CPU, off': lower('µs'), 'CPU, on': lower('µs'), 'overhead': lower('% of a step', '≤ 0.5') },
  }),
  own({
    name: 'collectives', title: 'CPU of the training thread per 1,000 collectives, on a simulated GPU',
    script: 'collectives.js', needs: 'venv',
    measures: { 'CPU, off': lower('µs'), 'CPU, on': lower('µs'), 'overhead': lower('% of a step', '≤ 1') },
  }),
  own({
    name: 'stop', title: 'from a stop request to should_stop(), with steps of 10 ms; the cost of a call',
    script: 'stop.js',
    measures: {
      'command': lower('ms', '≤ 2010'), 'signal': lower('ms', '≤ 2010'), 'session': lower('ms', '≤ 2010'),
      'one process': lower('µs'), 'two ranks': lower('µs'), 'all_reduce': lower('µs'),
    },
  }),
  own({
    name: 'server', title: '2 computing workers, and a Comet server that is well or ill', script: 'server.js',
    measures: Object.fromEntries([
      ['no backend, loop', lower('s')],
      ...['up', 'refusing', 'hanging', 'away in the middle', 'away at the end'].flatMap((how) => [
        [`${how}, loop`, lower('× of no backend')], [`${how}, trainer exit`, lower('ms', '≤ 100')],
        [`${how}, rankzero run`, lower('s after it', '≤ 3')],
      ]),
    ]),
  }),
  own({
    name: 'artifact', title: 'log() of 10 metrics while an artifact of 1 GB is stored, and alone',
    script: 'artifact.js',
    measures: {
      'log(), alone': lower('µs'), 'log(), beside it': lower('µs'), 'ratio': lower('×', '≤ 1.1'),
      'the call': lower('ms'), 'until it is a version': lower('s'),
    },
  }),
  ...[1, 5].map((millions) => own({
    name: `recovery-${millions}`, title: `an aggregator is killed with ${millions} M points in its ledger`,
    script: 'recovery.js', args: [millions], measures: { 'kill to all told again': lower('ms') },
  })),
  own({
    name: 'export', title: 'export of 1 M points of 4 ranks', script: 'export.js',
    measures: { rows: higher('rows/s'), points: higher('points/s') },
  }),
  own({
    name: 'parquet', title: 'export of 2 M rows as Parquet, beside pyarrow', script: 'export-parquet.js',
    needs: 'long',
    measures: {
      'CPU': lower('CPU-s'), 'CPU, against pyarrow': lower('×', '≤ 3'),
      'size': lower('MB'), 'size, against pyarrow': lower('×'),
    },
  }),
  own({
    name: 'syncs', title: 'fsync calls of 4 ranks on a network file system', script: 'syncs.js',
    measures: { logging: lower('calls/s', '≤ 5'), idle: lower('calls/s', '≤ 1') },
  }),
  own({
    name: 'file-operations', title: 'operations of a keyed job on a shared disk, by ranks × steps per second',
    script: 'file-operations.js',
    measures: Object.fromEntries(['1 × 0.1', '4 × 10'].flatMap((job) => Object.entries(FILE_BUDGETS)
      .map(([kind, most]) => [`${job}, ${kind}`, lower('per hour', `≤ ${most}`)]))),
  }),
  own({
    name: 'bucket-write', title: '8 ranks × 30 metrics × 2 steps/s to a bucket', script: 'bucket-write.js',
    measures: {
      'requests': lower('per hour', '≤ 700'), 'sent': lower('MB per hour'),
      'between commits': lower('s', '≤ 15'), 'resume of a lost machine': lower('requests', '≤ 20'),
    },
  }),
  own({
    name: 'bucket-upload', title: "uploading a version, relative to boto3's transfer manager",
    script: 'bucket-upload.js',
    measures: { '1 GB': lower('×', '≤ 1.5'), '1,000 small files': lower('×', '≤ 1.5') },
  }),
  own({
    name: 'bucket-read', title: 'resuming and reading runs in a bucket', script: 'bucket-read.js',
    measures: {
      'resume, 10,000 steps': lower('requests', '≤ 20'), 'resume, 100,000 steps': lower('requests', '≤ 20'),
      'checkpoint to commit': lower('s', '≤ 3'), 'list again': lower('requests', '≤ 5'),
      'idle dashboard': lower('requests', '≤ 0'), 'first chart': lower('s'),
      'rows/': lower('%', '≤ 25'),
    },
  }),
  own({
    name: 'read', title: 'reading 1 M points of 4 ranks as rows, beside pandas with CSV and Parquet',
    script: 'read.js',
    measures: {
      'one metric': lower('ms'), 'export, CSV': lower('ms'), 'export, Parquet': lower('ms'),
      'rows to Python': higher('rows/s'), 'pandas, nothing': lower('ms'),
      ...Object.fromEntries(['one metric to pandas', '… from CSV', '… from Parquet', 'all rows to pandas',
        'all from CSV', 'all from Parquet'].map((name) => [name, lower('ms')])),
    },
  }),
  own({
    name: 'cold', title: 'start to end of a command', script: 'cold.js',
    measures: Object.fromEntries(
      ['node, nothing', '--version', '--help', 'status', 'audit'].map((name) => [name, lower('ms')])),
  }),
]
