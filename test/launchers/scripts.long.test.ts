/** A sample of the launch scripts of rank/placement.test.ts, with real launchers and the wheel. */
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { script as write } from '../python/kit.ts'
import {
  faultsOf,
  generate,
  optionsOf,
  ranksOf,
  type Line,
  type Outcome,
  type Script,
} from '../rank/scripts.ts'
import { until, type Place } from '../scenario/harness.ts'
import { hosts } from '../setup/netns.ts'
import { rounds } from '../setup/tier.ts'
import { launcherPlace } from './kit.ts'

const WORKER = join(import.meta.dirname, 'script_line.py')
const NODE_WORKER = join(import.meta.dirname, 'script-line.js')
const PARENT = 'import rankzero, subprocess, sys; rankzero.init(); subprocess.run(sys.argv[1:])'

type Client = 'python' | 'node' | 'lightning' | 'transformers'

/** What the worker needs to know. */
function planOf(line: Line, at: number, client: Client = 'python'): string {
  const options = Array.from({ length: ranksOf(line) }, (_, rank) => optionsOf(line, rank))
  return `LINE='${JSON.stringify({ ...line, at, client, options })}'`
}

function commandOf({ by, world, port, script, args, restarts }: Line, nodes: number, client: Client): string {
  const program = `${client === 'node' ? 'node' : 'python'} ${script} ${args.join(' ')}`
  const torchrun = `torchrun --no-python --nproc-per-node ${world / nodes} --max-restarts ${restarts ? 1 : 0}`
  const where = `--nnodes ${nodes} --node-rank $NODE --master-addr $HEAD --master-port ${29500 + port}`
  const variables = `WORLD_SIZE=${world} LOCAL_WORLD_SIZE=${world / nodes} MASTER_ADDR=$HEAD`
  const each = `RANK=$((r + NODE)) LOCAL_RANK=$r ${variables} MASTER_PORT=${29500 + port}`
  return {
    python: program,
    torchrun: `${torchrun} ${where} ${program}`,
    standalone: `${torchrun} --standalone ${program}`,
    mpirun: `mpirun.openmpi --oversubscribe -n ${world} ${program}`,
    hand: `for r in $(seq 0 ${world / nodes - 1}); do ${each} ${program} & done; wait`,
  }[by]
}

const awaitFile = (path: string): string => `until [ -e ${path} ]; do sleep 0.05; done`

function shellOf({ lines, nodes }: Script, client: Client): string {
  const text = lines.map((line, at) => {
    const command = `(export ${planOf(line, at, client)}; ${commandOf(line, nodes, client)})`
    if (line.background) return `${command} & ${awaitFile(`begun-${at}`)}`
    const others = Array.from({ length: nodes }, (_, node) => awaitFile(`done-${at}.${node}`))
    return [command, `touch over-${at}.$NODE`, 'wait', `touch done-${at}.$NODE`, ...others].join('\n')
  })
  return text.join('\n')
}

/** Runs a shell script under one `rankzero run` on the first host. `remote COMMAND` stands for srun. */
async function runOnHosts(place: Place, command: string, before = ['--']): Promise<string> {
  const net = await hosts(2)
  onTestFinished(() => net.dispose())
  const { pid } = net.start(1, ['sleep', '600']).child
  const enter = `nsenter -t ${pid} -n -u -m env -C "$PWD" NODE=1 RANKZERO_LOCK_DIR="$PWD/locks-1"`
  const remote = `cd ${place.root}; remote() { ${enter} "$@"; }`
  const argv = [RANKZERO, 'run', '--exit-timeout', '120', ...before, 'bash']
  const isWide = command.includes('remote')
  const env = { ...place.env, NODE: '0', HEAD: net.name(0), ...(isWide && { SLURM_NNODES: '2' }) }
  write(place, `#!/bin/bash\n${remote}\nshift; remote sh -c "$*"`, 'remote-shell')
  const path = write(place, `${remote}\n${command}`, 'job.sh')
  const { code, stderr } = await net.start(0, [...argv, path], env, place.root).ended
  expect(code, stderr).toBe(0)
  await until('all runs', 60_000, () => place.runs().every((run) => place.picture(run)?.state === 'ended'))
  return stderr
}

function newPlace(): Place {
  const place = launcherPlace({ RANKZERO_PROVENANCE: 'no', RANKZERO_JOIN_TIMEOUT: '2' }, WheelPlace)
  onTestFinished(() => place.dispose())
  return place
}

function storedRuns(place: Place): Outcome[] {
  return place.runs().map((run) => {
    const counts = place.picture(run)!.metrics.flatMap(({ metric, count }) => {
      const attempt = /\d+\.\d$/.exec(metric)?.[0]
      return attempt === undefined ? [] : [[attempt, count] as const]
    })
    return Object.fromEntries(counts)
  })
}

async function expectScript(script: Script, client: Client = 'python'): Promise<void> {
  const place = newPlace()
  write(place, shellOf(script, client), 'lines.sh')
  for (const name of ['train', 'test'])
    symlinkSync(client === 'node' ? NODE_WORKER : WORKER, join(place.root, name))
  const command = script.nodes === 2 ? 'remote bash lines.sh & bash lines.sh; wait' : 'bash lines.sh'
  const flags = script.resumed ? ['--key', 'k', '--resume', 'allow'] : []
  const stderr = await runOnHosts(place, command, [
    ...flags,
    '--',
    ...(script.parent ? ['python', '-c', PARENT] : []),
  ])
  expect(faultsOf(script, storedRuns(place)), `${JSON.stringify(script)}\n${stderr}`).toEqual([])
}

it.each(Array.from({ length: rounds(16) }, (_, i) => i + 1))('random script %i', (seed) =>
  expectScript(generate(seed)),
)

/** The first short script in which one training is given up, and the next is retried with a resume option. */
function withCrashes(by: Line['by']): Script {
  for (let seed = 1; ; seed++) {
    const script = generate(seed, by)
    const [first, second, retry, more] = script.lines
    const isRetried = second?.training === 1 && retry?.args.includes('step-1.pt') === true
    if (first?.fails && !first.background && isRetried && more === undefined) return script
  }
}

it.each([
  ['node', 'mpirun'],
  ['lightning', 'python'],
  ['transformers', 'python'],
] as const)('a random script with crashes, in %s', (client, by) => expectScript(withCrashes(by), client))

const stage = (by: Line['by'], training: number, more: Partial<Line> = {}): Line => ({
  training,
  by,
  world: 2,
  port: 0,
  script: 'train',
  args: [],
  config: { training },
  ranks: 'all',
  ...more,
})

it('a retry and two stages, with torchrun and mpirun', () =>
  expectScript({
    lines: [
      stage('mpirun', 0, { fails: true }),
      stage('mpirun', 1, { fails: true }),
      stage('torchrun', 1, { args: ['--resume'] }),
    ],
    nodes: 1,
  }))

it.each(['hand', 'torchrun'] as const)('three stages on two nodes, started by %s', (by) =>
  expectScript({ lines: [0, 1, 2].map((n) => stage(by, n)), nodes: 2 }),
)

it('mpirun over a remote shell keeps one run, and warns', async () => {
  const place = newPlace()
  const mpirun =
    'mpirun.openmpi --mca plm_rsh_agent $PWD/remote-shell -H $HEAD,$(remote hostname) -x LINE -n 2'
  const lines = [0, 1].map((at) => `${planOf(stage('mpirun', at), at)} ${mpirun} python ${WORKER}`)
  const stderr = await runOnHosts(place, ['chmod +x remote-shell', ...lines].join('\n'))
  expect(stderr).toContain('its nodes cannot agree on a new run')
  expect(storedRuns(place)).toEqual([{ '0.0': 2, '1.0': 2 }])
})
