/** Several groups of processes, and pools, in one run. */
import { resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { kill, Place, until } from './harness.ts'

let place: Place
afterEach(() => place.dispose())

const PYTHONPATH = resolve(import.meta.dirname, '../../lib/python')
/** Its arguments are the options of init() as JSON, and code to run. */
const WORKER = 'import json, os, sys, time, rankzero; run = rankzero.init(**json.loads(sys.argv[1])); '
  + 'exec(sys.argv[2])'

const python = (options: object, code: string): string =>
  `python3 -c '${WORKER}' '${JSON.stringify(options)}' '${code}'`
const together = (commands: readonly string[]): string[] =>
  ['/bin/sh', '-c', `${commands.map((command) => `${command} &`).join(' ')} wait`]
const group = (role: string, size: number, code: string): string[] =>
  Array.from({ length: size }, (_, rank) => python({ role, rank, world_size: size }, code))

it('merges trainers and rollout workers separately', async () => {
  place = new Place({ PYTHONPATH })
  const code = 'for step in range(10): run.log({"x": run.rank}, step=step)'
  const job = together([...group('trainer', 2, code), ...group('rollout', 3, code)])
  const { stderr } = await place.run(['run', '--', ...job])
  expect(place.status(), stderr).toMatchObject({ status: 'finished', books: { merged: 50, rejected: 0 } })
  for (const [role, size, value] of [['trainer', 2, 0.5], ['rollout', 3, 1]] as const) {
    expect(place.rows('latest', '--role', role))
      .toMatchObject(Array(10).fill({ role, value, count: size, expected: size }))
  }
  expect((await place.run(['status'])).stdout).toMatch(/rollout: 3 of 3, finished\n +trainer: 2 of 2/)
  const read = 'import rankzero; print(set(rankzero.read().points(role="trainer")["role"]))'
  expect((await place.run(['/usr/bin/env', 'python3', '-c', read])).stdout).toBe("{'trainer'}\n")
})

it.each([true, false])('warns about a live rank conflict (supervised: %s)', async (supervised) => {
  place = new Place({ PYTHONPATH })
  const code = 'while not os.path.exists("stop"): run.log({"x": 1}); time.sleep(0.1)'
  const worker = python(supervised ? { rank: 0, world_size: 1 } : {}, code)
  const job = together([worker, worker])
  const started = supervised ? place.start(['run', '--', ...job])
    : place.start(job, {
      RANK: '0', WORLD_SIZE: '2', LOCAL_WORLD_SIZE: '2', MASTER_ADDR: '127.0.0.1', MASTER_PORT: '29517',
    })
  await until('the warning', 60_000, () => started.stderr().includes('rank conflict'))
  expect(started.stderr()).toContain('role=')
  place.stop()
  if (supervised) expect((await started.ended).stderr).toContain('two live processes log as rank 0')
})

it('merges the values of pool workers, and finishes although one is killed', async () => {
  place = new Place({ PYTHONPATH })
  const logs = (reward: number): string => `run.log({"reward": ${reward}}, step=0)`
  const workers = [0, 1, 2].map((reward) => python({ rank: 'auto' }, logs(reward)))
  const victim = python({ rank: 'auto' }, `${logs(3)}; time.sleep(600)`)
  const started = place.start(['run', '--', ...together([...workers, victim])])
  const last = await until('one worker to be left', 60_000, () => {
    const members = place.picture()?.members ?? []
    const live = members.filter(({ state }) => state === 'live')
    return members.length === 4 && live.length === 1 && live[0]!.admitted === 1 && live[0]
  })
  kill(last.pid)
  await started.ended
  expect(place.rows()).toMatchObject([{ value: 1.5, count: 4, expected: 4 }])
  expect(place.status()).toMatchObject({ status: 'finished', failed: [{ pid: last.pid, tolerated: true }] })
})
