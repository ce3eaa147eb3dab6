/**
 * A machine that loses its cable while it sends: the kernel goes on trying to deliver what was written to its
 * connections, even after its process has given them up. None of that may reach a tracker when the cable is
 * back and another machine has the key.
 */
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { cometPlace, train } from '../comet/kit.ts'
import { keyStart, type Entry } from '../comet/log.ts'
import { CLI, sleep, until, type Place, type Started } from '../scenario/harness.ts'
import { hosts, type Hosts } from '../setup/netns.ts'

/** It has Comet's form, so both machines would write to one experiment. */
const SHARED = 'shared'.repeat(6)

const KEYS = ['', 'aaaaKey00000000000000001', 'bbbbKey00000000000000001'] as const
const STANDIN = join(import.meta.dirname, '../comet/run.js')

let net: Hosts
let places: Place[] = []
afterEach(() => {
  net?.dispose()
  for (const place of places) place.dispose()
})

/** Host 0 has etcd and the tracker. */
async function serve(): Promise<{ url: string; log: () => Promise<Entry[]> }> {
  const at = (port: number): string => `http://${net.ip(0)}:${port}`
  net.start(0, ['etcd', '--data-dir', join(places[0]!.root, 'etcd'), '--listen-client-urls', at(2379),
    '--advertise-client-urls', at(2379), '--listen-peer-urls', at(2380), '--initial-cluster', `m=${at(2380)}`,
    '--initial-advertise-peer-urls', at(2380), '--name', 'm'])
  const options = JSON.stringify({ host: net.ip(0), knobs: { keys: KEYS, beatMs: 1000, aliveMs: 3000 } })
  const script = `(echo '${options}'; sleep 600) | '${process.execPath}' '${STANDIN}'`
  const tracker = net.start(0, ['bash', '-c', script])
  const line = await until('the tracker', 60_000, () => /^{.*}$/m.exec(tracker.stdout())?.[0])
  const { url, control } = JSON.parse(line) as { url: string; control: string }
  const ask = `fetch('${control}/log', { method: 'POST', body: '[]' })`
    + `.then((got) => got.text()).then((text) => process.stdout.write(text))`
  const log = async (): Promise<Entry[]> => {
    const { stdout, stderr } = await net.start(0, [process.execPath, '-e', ask]).ended
    if (stdout === '') throw new Error(stderr)
    return (JSON.parse(stdout) as { value: Entry[] }).value
  }
  return { url, log }
}

it('nothing that was on its way arrives after the other machine has begun', async () => {
  net = await hosts(3)
  places = [cometPlace('http://none')]
  const { url, log } = await serve()
  const start = (i: 1 | 2, ...more: string[]): Started => {
    const place = places[i] = cometPlace(url, {
      COMET_API_KEY: KEYS[i], RANKZERO_LOCK_SERVERS: `http://${net.ip(0)}:2379`,
      RANKZERO_SHM_DIR: '/dev/shm/rz',
    })
    const env = { ...place.env, ...place.endless, T_RATE: '20' }
    return net.start(i, [process.execPath, CLI, ...train(1, '--key', SHARED, ...more)], env, place.root)
  }
  const heard = async (i: 1 | 2): Promise<Entry[]> => (await log())
    .filter(({ key, experiment }) => key === keyStart(KEYS[i]) && experiment === SHARED)
  const first = start(1)
  while ((await heard(1)).filter(({ kind }) => kind === 'metric').length < 3) await sleep(200)
  const second = start(2, '--on-collision', 'wait')
  await until('the wait', 60_000, () => second.stderr().includes('waiting for key shared'))
  net.cut(1, 'silent')
  while ((await heard(2)).length === 0) await sleep(200)
  net.heal(1)
  await until('its refusal', 60_000, () => places[1]!.picture()?.reason != null)
  // The kernel tries again after some seconds, each time after twice as many.
  await sleep(30_000)
  const [begun] = await heard(2)
  const late = (await heard(1)).filter(({ at }) => at > begun!.at)
  expect(late.map(({ at, method, path }) => `${method} ${path} ${at - begun!.at} ms later`)).toEqual([])
  for (const [i, job] of [[1, first], [2, second]] as const) {
    places[i]!.stop()
    const done = await job.ended
    expect(done.code, done.stderr).toBe(0)
  }
})
