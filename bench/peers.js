/**
 * Beside whom rankzero is measured, as data. How each is configured, and why so, is in details.md.
 *
 * `file` is that of peers/; `needs` says what install.js must have brought (nothing, the virtual environment,
 * the packages of Node); `package` is what its version is read from; `wrap` comes before the trainer's
 * command and starts all ranks; `network`: it needs a server, and is for trials without one; `keeps`: whether
 * every point is kept, so that points can be counted; `stepsMax`: what it takes at once it must also finish;
 * `floor`: it is no tracker, only a lower bound for one; `dropIn`: another peer's script under `--take`;
 * `served`: it is only for trials with the fake W&B server.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchPath, GPU_PYTHON, NODE, PYTHONS, RANKZERO, WHEEL } from './kit.js'

const supervised = (world) => [...RANKZERO, 'run', '--nproc', String(world), '--']
/** Its session goes to a Comet that is not there. */
const toComet = (world) => supervised(world).with(-1, '--backend').concat('comet', '--')
const OURS = { title: 'rankzero', file: 'rankzero', wrap: supervised, daemons: true, keeps: true }

/** For floor.cjs: no TurboFan, whose code alone is 6 MB, little young space, no helper threads. */
const SMALLEST = ['--max-opt=2', '--max-semi-space-size=1', '--single-threaded']

const floorOf = (name, plan) => ({
  name, title: name, language: 'python', file: 'floor', needs: 'wheel', daemons: true, floor: true,
  wrap: (world, metrics) => [
    NODE, ...SMALLEST, benchPath('peers/floor.cjs'), 'supervisor',
    JSON.stringify({ ...plan, world, metrics }),
  ],
})

export const PEERS = [
  { name: 'none', title: 'nothing (the loop itself)', language: 'python', file: 'none' },
  { name: 'rankzero', language: 'python', ...OURS },
  floorOf('floor-1', { processes: 1 }), floorOf('floor-2', { processes: 2 }),
  floorOf('floor-3', { processes: 3 }), floorOf('floor-duties', { processes: 3, duties: true }),
  { name: 'jsonl', title: 'JSON lines', language: 'python', file: 'jsonl', keeps: true },
  { name: 'logging', title: 'logging', language: 'python', file: 'logs', keeps: true },
  ...[
    { name: 'tensorboardX', file: 'tensorboardx', package: 'tensorboardX', keeps: true },
    {
      name: 'torch-tensorboard', title: "torch's SummaryWriter", file: 'tensorboard', package: 'torch',
      keeps: true,
    },
    { name: 'wandb', title: 'wandb, offline', file: 'wandb_offline', package: 'wandb', keeps: true },
    { name: 'comet', title: 'comet_ml, offline', file: 'comet_offline', package: 'comet_ml', keeps: true },
    {
      name: 'mlflow', title: 'mlflow, sqlite, async', file: 'mlflow_sqlite', package: 'mlflow', keeps: true,
      stepsMax: 400,
    },
    { name: 'trackio', title: 'trackio, local', file: 'trackio_local', package: 'trackio', keeps: true },
    { name: 'aim', title: 'Aim, local', file: 'aim_local', package: 'aim', needs: 'aim', keeps: true },
    {
      name: 'prometheus', title: 'prometheus_client, multiprocess', file: 'prometheus',
      package: 'prometheus_client',
    },
    { name: 'allreduce', title: 'torch all-reduce, gloo', file: 'allreduce', package: 'torch' },
    { name: 'wandb-online', file: 'wandb_online', package: 'wandb', network: true },
    { name: 'wandb-shared', file: 'wandb_shared', package: 'wandb', network: true },
    { name: 'comet-online', file: 'comet_online', package: 'comet_ml', network: true },
    { name: 'mlflow-http', file: 'mlflow_http', package: 'mlflow', network: true },
  ].map((peer) => ({ title: peer.name, language: 'python', needs: 'venv', ...peer })),
  ...[
    { name: 'wandb-artifacts', title: 'wandb artifacts, offline', file: 'wandb', package: 'wandb' },
    { name: 'dvc', title: 'DVC, through DVCLive', file: 'dvc', package: 'dvc' },
  ].map((peer) => ({ language: 'python', needs: 'checkpoints', ...peer })),
  {
    ...OURS, name: 'rankzero-immutable', title: 'rankzero, policy="immutable"', language: 'python',
    file: 'rankzero_immutable', needs: 'checkpoints', keeps: false,
  },
  {
    ...OURS, name: 'wandb-take', title: 'wandb under --take', language: 'python', file: 'wandb_offline',
    needs: 'venv', keeps: false, dropIn: true,
    wrap: (world) => supervised(world).with(-1, '--take').concat('wandb', '--'),
  },
  {
    ...OURS, name: 'rankzero-wandb', title: 'rankzero to W&B', language: 'python', keeps: false, served: true,
    wrap: (world) => supervised(world).with(-1, '--backend').concat('wandb', '--'),
  },
  {
    ...OURS, name: 'rankzero-comet', title: 'rankzero to Comet', language: 'python', wrap: toComet,
    keeps: false, network: true, env: (url) => ({ COMET_URL_OVERRIDE: url, COMET_API_KEY: 'bench' }),
  },
  ...[
    { name: 'node-none', title: 'nothing (the loop itself)', file: 'none' },
    { name: 'node-rankzero', ...OURS },
    { name: 'node-jsonl', title: 'JSON lines', file: 'jsonl', keeps: true },
    {
      name: 'node-pino', title: 'pino, asynchronous', file: 'pino', needs: 'npm', package: 'pino',
      keeps: true,
    },
    {
      name: 'node-opentelemetry', title: 'OpenTelemetry metrics', file: 'opentelemetry', needs: 'npm',
      package: '@opentelemetry/sdk-metrics',
    },
    { name: 'node-zeromq', title: 'ZeroMQ push', file: 'zeromq', keeps: true },
  ].map((peer) => ({ language: 'node', ...peer })),
]

export function peerNamed(name) {
  const peer = PEERS.find((each) => each.name === name)
  if (!peer) throw new Error(`no peer is named ${name}: ${PEERS.map((each) => each.name).join(', ')}`)
  return peer
}

let seesGpu = null

function hasGpu() {
  const code = 'import sys, torch; sys.exit(0 if torch.cuda.is_available() else 1)'
  return seesGpu ??= spawnSync(GPU_PYTHON, ['-c', code]).status === 0
}

/** Whether install.js has brought one of PYTHONS or `npm`, or there is a `gpu`; nothing is always there. */
export function hasParts(needs) {
  if (needs === 'gpu') return hasGpu()
  if (needs === 'wheel') return Boolean(WHEEL)
  const folder = needs === 'npm' ? benchPath('node_modules') : PYTHONS[needs] && join(PYTHONS[needs], '../..')
  if (folder === undefined) return true
  return existsSync(folder) && readdirSync(folder).some((file) => file.startsWith('complete-'))
}

/** Name → version of what a peer's package says it is, for those that have one. */
export function versionsOf(names) {
  const chosen = names.map(peerNamed).filter((peer) => peer.package && hasParts(peer.needs))
  const ofNode = chosen.filter(({ needs }) => needs === 'npm').map((peer) => {
    const manifest = benchPath(`node_modules/${peer.package}/package.json`)
    return [peer.name, JSON.parse(readFileSync(manifest, 'utf8')).version]
  })
  const code = 'import importlib.metadata as m, sys; print(m.version(sys.argv[1]))'
  const ofPython = chosen.filter(({ needs }) => needs in PYTHONS).map((peer) => {
    const asked = spawnSync(PYTHONS[peer.needs], ['-c', code, peer.package], { encoding: 'utf8' })
    return [peer.name, asked.stdout.trim()]
  })
  return Object.fromEntries([...ofNode, ...ofPython])
}
