/**
 * Keys of runs that share no lock directory, as on two machines: one real etcd server knows of them. What
 * three do when one is killed, and a run that is cut off from them, is in test/trackers/etcd.long.test.ts.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import type { Key } from '../../lib/config/keys.ts'
import type { RankzeroError } from '../../lib/base/errors.ts'
import { LEASE_MS } from '../../lib/lock/limits.ts'
import { Etcd } from '../../lib/lock/etcd.ts'
import { acquireKey, type KeyHold, type KeyRequest } from '../../lib/lock/index.ts'
import { Place, until } from '../scenario/harness.ts'
import { EtcdServers } from './etcd-servers.ts'

let servers: EtcdServers
beforeAll(async () => { servers = await EtcdServers.start(1) })
afterAll(() => servers?.dispose())

const undo: (() => void)[] = []
afterEach(() => { for (const one of undo.splice(0).reverse()) one() })

function client(more: { user?: string; password?: Key } = {}): Etcd {
  const password = { why: 'none is set' }
  const made = new Etcd({ servers: servers.urls, user: null, password, caBundle: null, ...more })
  undo.push(() => made.close())
  return made
}

/** A machine: a lock directory of its own. */
function machine(etcd = client()): (run: string, more?: Partial<KeyRequest>) => Promise<KeyHold> {
  const lockDir = mkdtempSync(join(tmpdir(), 'rz-lock-'))
  undo.push(() => rmSync(lockDir, { recursive: true }))
  return async (run, more = {}) => {
    const hold = await acquireKey({
      lockDir, servers: etcd, project: 'p', key: 'k', run, dir: `/runs/${run}`, onCollision: 'fail', ...more,
    })
    undo.push(() => hold.release())
    return hold
  }
}

describe('the key of a run on another machine', () => {
  it('is refused with its holder, and free at once after its end, with a higher term', async () => {
    const [here, there] = [machine(), machine()]
    const first = await here('a')
    expect(first.unsure()).toBe('')
    const refused = await there('b').catch((error: RankzeroError) => error) as RankzeroError
    expect(refused).toMatchObject({ code: 'COLLISION', exit: 75 })
    expect(refused.detail['holder']).toMatchObject({ run: 'a', pid: process.pid, dir: '/runs/a', key: 'k' })
    const renamed = await there('b', { onCollision: 'rename' })
    expect(renamed.key).toBe('k-2')
    await first.end()
    const second = await there('c')
    expect(second.term).toBeGreaterThan(first.term)
    for (const hold of [renamed, second]) await hold.end()
  })

  it('is held where a tracker has it, too, whatever the project', async () => {
    const [here, there] = [machine(), machine()]
    const domains = ['comet https://comet.example ws']
    const first = await here('a', { domains })
    await expect(there('b', { project: 'q', domains })).rejects.toMatchObject({ code: 'COLLISION' })
    const other = await there('b', { project: 'q' })
    await Promise.all([first.end(), other.end()])
  })

  it('is waited for, also by the next run of its job', async () => {
    const [here, there] = [machine(), machine()]
    const first = await here('a', { job: 'j' })
    const told: string[] = []
    const waiting = there('b', { onCollision: 'wait', waiting: ({ run }) => told.push(run) })
    await until('the wait', 10_000, () => told.length > 0)
    await first.end()
    const second = await waiting
    const next = there('c', { job: 'j' }).catch((error: RankzeroError) => error.code)
    expect(await next, 'of another job').toBe('COLLISION')
    await second.end()
    const third = await there('d', { job: 'j' })
    const fourth = here('e', { job: 'j' })
    setTimeout(() => void third.end(), 500)
    await (await fourth).end()
    expect(told).toEqual(['a'])
  })

  it('may be taken while this machine sleeps, which its holder knows when it wakes up', async () => {
    const hold = await machine()('a')
    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + LEASE_MS)
    expect(hold.unsure()).toBe('its lease was not renewed in time')
    now.mockRestore()
    await until('the next beat', 10_000, () => hold.unsure() === '')
    await hold.end()
    expect(hold.unsure()).not.toBe('')
  })

  it('is got back at once by its own run on the same machine after a crash, by nobody else', async () => {
    const [here, there] = [machine(), machine()]
    const first = await here('a')
    first.release()
    await expect(there('b')).rejects.toMatchObject({ code: 'COLLISION' })
    const again = await here('a')
    expect([again.unsure(), again.term > first.term]).toEqual(['', true])
    await again.end()
    await (await there('b')).end()
  })
})

it('a job exits 75 before COMMAND starts, and doctor says which servers answer', async () => {
  const env = { RANKZERO_LOCK_SERVERS: servers.urls.join() }
  const places = [new Place(env), new Place(env)] as const
  for (const place of places) undo.push(() => place.dispose())
  const [here, there] = places
  const stop = join(here.root, 'stop')
  const job = (script: string): string[] => ['run', '--key', 'shared', '--', '/bin/sh', '-c', script]
  const first = here.start(job(`while [ ! -e ${stop} ]; do sleep 0.1; done`))
  const run = await until('the first run', 60_000, () => here.runs()[0])
  const second = await there.run(job(`touch ${stop}`))
  expect([second.code, existsSync(stop)], second.stderr).toEqual([75, false])
  expect(second.stderr).toContain(`'shared' (project 'default') is held by run ${run} on host`)
  expect(there.runs()).toEqual([])
  // doctor waits two seconds for an answer, which a busy machine can exceed.
  await expect.poll(() => there.json<{ lockServers: object[] }>(['doctor', '--json']).lockServers)
    .toEqual([{ server: servers.urls[0], version: expect.stringMatching(/^3\./) }])
  here.stop()
  expect((await first.ended).code).toBe(0)
})

it('etcd with users gets the password, which no message has', async () => {
  const ask = async (path: string, body: object): Promise<void> => {
    const url = `${servers.urls[0]}/v3/${path}`
    const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body) })
    expect(answer.status, path).toBe(200)
  }
  await ask('auth/user/add', { name: 'root', password: 'secret-1' })
  await ask('auth/user/grant', { user: 'root', role: 'root' })
  await ask('auth/enable', {})
  const etcd = client({ user: 'root', password: { value: 'secret-1' } })
  const hold = await machine(etcd)('a')
  expect(hold.unsure()).toBe('')
  await expect(machine(etcd)('b')).rejects.toMatchObject({ code: 'COLLISION' })
  await hold.end()
  const wrong = client({ user: 'root', password: { value: 'secret-2' } })
  const why = await wrong.read(['x']).catch((error: Error) => error.message)
  expect(why).toMatch(/^http:\/\/127.0.0.1:\d+: HTTP 400: .*authentication failed/)
  const nobody = await client().read(['x']).catch((error: Error) => error.message)
  expect(nobody).toMatch(/user name is empty.*RANKZERO_LOCK_USER/)
})
