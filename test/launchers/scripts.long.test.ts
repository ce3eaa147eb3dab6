/** A sample of the launch scripts of rank/placement.test.ts, with real launchers and the wheel. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { script as write } from '../python/kit.ts'
import { expectedRuns, generate, type Line, type Script } from '../rank/scripts.ts'
import { until, type Place } from '../scenario/harness.ts'
import { hosts } from '../setup/netns.ts'
import { launcherPlace } from './kit.ts'

const WORKER = join(import.meta.dirname, 'script_line.py')
const PARENT = 'import rankzero, subprocess, sys; rankzero.init(); subprocess.run(sys.argv[1:])'

function commandOf({ by, world, port, args, restarts }: Line, nodes: number): string {
  const program = `${WORKER} ${args.join(' ')}`
  const torchrun = `torchrun --nproc-per-node ${world / nodes} --max-restarts ${restarts ? 1 : 0}`
  const where = `--nnodes ${nodes} --node-rank $NODE --master-addr $HEAD --master-port ${29500 + port}`
  const variables = `WORLD_SIZE=${world} LOCAL_WORLD_SIZE=${world / nodes} MASTER_ADDR=$HEAD`
  const each = `RANK=$((r + NODE)) LOCAL_RANK=$r ${variables} MASTER_PORT=${29500 + port}`
  return {
    python: `python ${program}`,
    torchrun: `${torchrun} ${where} ${program}`,
    standalone: `${torchrun} --standalone ${program}`,
    mpirun: `mpirun.openmpi --oversubscribe -n ${world} python ${program}`,
    hand: `for r in $(seq 0 ${world / nodes - 1}); do ${each} python ${program} & done; wait`,
  }[by]
}

const awaitFile = (path: string): string => `until [ -e ${path} ]; do sleep 0.05; done`

function shellOf({ lines, nodes }: Script): string {
  const text = lines.map((line, at) => {
    const command = `(export LINE='${JSON.stringify({ ...line, at })}'; ${commandOf(line, nodes)})`
    if (line.background) return `${command} & ${awaitFile(`begun-${at}`)}`
    const others = Array.from({ length: nodes }, (_, node) => awaitFile(`done-${at}.${node}`))
    return [command, `touch over-${at}.$NODE`, 'wait', `touch done-${at}.$NODE`, ...others].join('\n')
  })
  return text.join('\n')
}

/** Runs a shell script under one `rankzero run` on the first host. `remote COMMAND` stands for srun. */
async function runOnHosts(place: Place, command: string, before: string[] = []): Promise<string> {
  const net = await hosts(2)
  onTestFinished(() => net.dispose())
  const { pid } = net.start(1, ['sleep', '600']).child
  const enter = `nsenter -t ${pid} -n -u -m env -C "$PWD" NODE=1 RANKZERO_LOCK_DIR="$PWD/locks-1"`
  const remote = `cd ${place.root}; remote() { ${enter} "$@"; }`
  const argv = [RANKZERO, 'run', '--exit-timeout', '120', '--', ...before, 'bash']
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

/** Each attempt with the number of its ranks, by run. */
function storedRuns(place: Place): string[] {
  const attemptsOf = (run: string) => place.picture(run)!.metrics.map((one) => `${one.metric}×${one.count}`)
  return place
    .runs()
    .map((run) => attemptsOf(run).sort().join())
    .sort()
}

async function expectScript(script: Script): Promise<void> {
  const place = newPlace()
  write(place, shellOf(script), 'lines.sh')
  const command = script.nodes === 2 ? 'remote bash lines.sh & bash lines.sh; wait' : 'bash lines.sh'
  const stderr = await runOnHosts(place, command, script.parent ? ['python', '-c', PARENT] : [])
  const ranksOf = ({ rankZeroOnly, world }: Line) => (rankZeroOnly ? 1 : world)
  const wanted = expectedRuns(script).map((run) =>
    run.map((attempt) => `${attempt}×${ranksOf(script.lines[parseInt(attempt)]!)}`).join(),
  )
  expect(storedRuns(place), `${JSON.stringify(script)}\n${stderr}`).toEqual(wanted.sort())
}

it.each(Array.from({ length: 16 }, (_, i) => i + 1))('random script %i', (seed) =>
  expectScript(generate(seed)),
)

const stage = (by: Line['by'], config: string, more = {}): Line => ({
  by,
  world: 2,
  port: 0,
  args: [],
  config,
  ...more,
})

it('a retry and two stages, with torchrun and mpirun', () =>
  expectScript({
    lines: [stage('mpirun', 'a', { fails: true }), stage('torchrun', 'b'), stage('mpirun', 'c')],
    nodes: 1,
    parent: false,
  }))

it.each(['hand', 'torchrun'] as const)('three stages on two nodes, started by %s', (by) =>
  expectScript({ lines: ['a', 'b', 'c'].map((config) => stage(by, config)), nodes: 2, parent: false }),
)

it('mpirun over a remote shell keeps one run, and warns', async () => {
  const place = newPlace()
  const mpirun =
    'mpirun.openmpi --mca plm_rsh_agent $PWD/remote-shell -H $HEAD,$(remote hostname) -x LINE -n 2'
  const lines = ['a', 'b'].map(
    (config, at) => `LINE='${JSON.stringify({ ...stage('mpirun', config), at })}' ${mpirun} python ${WORKER}`,
  )
  const stderr = await runOnHosts(place, ['chmod +x remote-shell', ...lines].join('\n'))
  expect(stderr).toContain('its nodes cannot agree on a new run')
  expect(storedRuns(place)).toEqual(['0.0×2,1.0×2'])
})
