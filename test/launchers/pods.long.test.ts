/**
 * `python train.py` in each pod of a PyTorchJob: hosts of their own, with the variables that Kubeflow's
 * operator sets for every container, and no launcher.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { HEAD_SEARCH_MS } from '../../lib/agent/limits.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { kill, Place, sleep, TRAINER, until, type Started } from '../scenario/harness.ts'
import { hosts, type Hosts } from '../setup/netns.ts'

const PODS = 3
const STEPS = 50
/** Before the first step it waits for a file, if one is named; with `--id` it logs until it knows its run. */
const TEXT = `
import os, sys, time, rankzero
run = rankzero.init()
while sys.argv[1:2] not in ([], ["--id"]) and not os.path.exists(sys.argv[1]):
    time.sleep(0.02)
step = 0
while step < ${STEPS} or (run.id is None and "--id" in sys.argv):
    run.log({"loss": run.rank * 100 + step}, step=step)
    step += 1
    time.sleep(0.02)
run.end()
print(step)
`

let place: Place
let net: Hosts
afterEach(() => {
  net?.dispose()
  place?.dispose()
})

interface Shared { supervised: boolean; shared: boolean }

const commandOf = (supervised: boolean, ...args: string[]): string[] => {
  const train = [PYTHON, script(place, TEXT), ...args]
  return supervised ? [process.execPath, place.cli, 'run', '--', ...train] : train
}

/** Environment of a pod: its own home, and what the job's volumes give it. */
function podEnv(pod: number, shared: boolean, secret: string | null): NodeJS.ProcessEnv {
  const home = join(place.root, `home-${pod}`)
  mkdirSync(home, { recursive: true })
  return {
    ...place.env, ...envOf(place), HOME: home, RANKZERO_LOCK_DIR: '', RANKZERO_SHM_DIR: '/dev/shm/rz',
    RANKZERO_DIR: shared ? place.dir : join(home, 'runs'),
    ...secret === null ? {} : { RANKZERO_SECRET_FILE: secret },
    MASTER_ADDR: net.name(0), MASTER_PORT: '23456', WORLD_SIZE: `${PODS}`, RANK: `${pod}`,
    PET_NODE_RANK: `${pod}`, PET_NNODES: `${PODS}`, PET_NPROC_PER_NODE: 'auto',
  }
}

async function job(o: Shared): Promise<string> {
  place = new Place()
  net = await hosts(PODS)
  const secret = o.shared ? null : join(place.root, 'secret')
  if (secret !== null) writeFileSync(secret, randomBytes(32).toString('base64'), { mode: 0o600 })
  const command = commandOf(o.supervised)
  // These ranks never wait for each other, so on a busy machine the head's pod ends long before the others.
  const pods = Array.from({ length: PODS }, (_, pod) =>
    net.start(pod, command, { ...podEnv(pod, o.shared, secret), RANKZERO_EXIT_TIMEOUT: '60' }).ended)
  for (const { code, stderr } of await Promise.all(pods)) expect(code, stderr).toBe(0)
  return o.shared ? place.dir : join(place.root, 'home-0', 'runs')
}

const MODES: [string, boolean][] = [['alone', false], ['under rankzero run', true]]

describe.each(MODES)('pods that only have RANK, WORLD_SIZE and MASTER_ADDR, %s', (_, supervised) => {
  it.each([
    ['a volume', true], ['nothing but a run secret', false],
  ])('are one run: they share %s', async (_, shared) => {
    const dir = await job({ supervised, shared })
    const runs = readdirSync(dir).filter((name) => /^\d/.test(name))
    expect(runs).toHaveLength(1)
    await until('the end of the run', 60_000, () => place.picture(runs[0], dir)?.state === 'ended')
    const args = ['--dir', dir]
    const status = place.json(['status', 'latest', '--json', ...args])
    expect(status).toMatchObject({ status: 'finished', ranks: PODS })
    const points = place.points('latest', ...args)
    expect(points).toHaveLength(PODS * STEPS)
    expect(points.filter(({ rank, step, value }) => value !== rank * 100 + step)).toEqual([])
  })

  it('are one run also when that of rank 0 comes late, as training begins with the last', async () => {
    place = new Place()
    net = await hosts(PODS)
    const all = join(place.root, 'all')
    const start = (pod: number): Started =>
      net.start(pod, commandOf(supervised, all), podEnv(pod, true, null))
    const early = [1, 2].map(start)
    await sleep(HEAD_SEARCH_MS + 2000)
    const last = start(0)
    await until('the run', 60_000, () => place.picture()?.state === 'live')
    writeFileSync(all, '')
    for (const { ended } of [last, ...early]) expect(await ended).toMatchObject({ code: 0 })
    await until('its end', 60_000, () => place.picture()?.state === 'ended')
    expect(place.runs()).toHaveLength(1)
    expect(place.points()).toHaveLength(PODS * STEPS)
  })

  const runOf = (pod: number): { dir: string; args: string[] } => {
    const dir = join(place.root, `home-${pod}`, 'runs')
    expect(readdirSync(dir).filter((name) => /^\d/.test(name))).toHaveLength(1)
    return { dir, args: ['latest', '--dir', dir] }
  }
  const valuesOf = (pod: number): number[] => {
    const [run, ...args] = runOf(pod).args
    return place.points(run, ...args).map(({ value }) => value as number)
  }

  it('that share nothing deliver all before their containers go, and say how to be one run', async () => {
    place = new Place()
    net = await hosts(2)
    const pods = [0, 1].map(async (pod) => {
      const done = await net.start(pod, commandOf(supervised, '--id'), podEnv(pod, false, null)).ended
      net.lose(pod)
      return done
    })
    const [first, second] = await Promise.all(pods)
    expect([first!.code, second!.code], second!.stderr).toEqual([0, 0])
    expect(first!.stderr).not.toMatch(/logs to a separate run|has not ended/)
    expect(place.json(['status', ...runOf(0).args, '--json'])).toMatchObject({ state: 'ended' })
    const { stderr } = second!
    expect(stderr.match(/logs to a separate run.*--dir.*RANKZERO_SECRET_FILE/g), stderr).toHaveLength(1)
    for (const [pod, { stdout }] of [first!, second!].entries()) {
      expect(valuesOf(pod)).toEqual(Array.from({ length: Number(stdout) }, (_, step) => pod * 100 + step))
    }
  })

  it('that share nothing and end before that was known are whole runs, too', async () => {
    place = new Place()
    net = await hosts(2)
    const { code, stderr } = await net.start(1, commandOf(supervised), podEnv(1, false, null)).ended
    expect(code, stderr).toBe(0)
    const home = join(place.root, 'home-1', 'runs')
    const ended = (): boolean =>
      readdirSync(home).some((name) => place.picture(name, home)?.state === 'ended')
    await until('the end of the run', 60_000, ended)
    expect(place.json(['status', ...runOf(1).args, '--json'])).toMatchObject({ status: 'finished', ranks: 1 })
    expect(valuesOf(1)).toEqual(Array.from({ length: STEPS }, (_, step) => 100 + step))
  })
})

it('pods that log before the head is there wait for it, and are one run', async () => {
  place = new Place()
  net = await hosts(2)
  const start = (pod: number): Started =>
    net.start(pod, commandOf(false, '--id'), { ...podEnv(pod, true, null), WORLD_SIZE: '2', PET_NNODES: '2' })
  const early = start(1)
  await until('its agent', 60_000, () => net.pids(1, ' agent --meeting').length > 0)
  await sleep(HEAD_SEARCH_MS + 2000)
  for (const { ended } of [start(0), early]) expect(await ended).toMatchObject({ code: 0 })
  expect(place.runs()).toHaveLength(1)
  await until('its end', 60_000, () => place.picture()?.state === 'ended')
  expect(place.status()).toMatchObject({ status: 'finished', ranks: 2 })
})

it('a pod that is a run of its own stays that one when its agent and its aggregator are killed', async () => {
  place = new Place()
  net = await hosts(2)
  const dir = join(place.root, 'home-1', 'runs')
  const runs = (): string[] => readdirSync(dir).filter((name) => /^\d/.test(name))
  const admitted = (): number => place.picture(runs()[0] ?? '', dir)?.books.admitted ?? 0
  const env = { ...podEnv(1, false, null), ...place.endless, T_METRICS: '1', T_RATE: '200' }
  mkdirSync(dir)
  const trainer = net.start(1, [process.execPath, TRAINER], env)
  await until('the first points', 120_000, () => place.steps(1) > 0 && admitted() > 0)
  const daemons = ['agent', 'aggregator'].flatMap((name) => net.pids(1, ` ${name} --meeting`))
  expect(daemons).toHaveLength(2)
  daemons.forEach((pid) => kill(pid))
  const before = place.steps(1)
  await until('points of later steps', 60_000, () => admitted() > before)
  place.stop()
  const { code, stderr } = await trainer.ended
  expect(code, stderr).toBe(0)
  expect(stderr.match(/logs to a separate run/g), stderr).toHaveLength(1)
  await until('the end of the run', 60_000, () => place.picture(runs()[0], dir)?.state === 'ended')
  expect(runs()).toHaveLength(1)
  const status = place.json(['status', 'latest', '--dir', dir, '--json'])
  expect(status).toMatchObject({ status: 'finished', ranks: 1 })
  expect(place.points('latest', '--dir', dir)).toHaveLength(place.steps(1))
})
