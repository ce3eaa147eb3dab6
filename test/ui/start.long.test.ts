/** The arguments of `rankzero ui`, and what it prints. */
import { hostname } from 'node:os'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { RunsAnswer } from '../../lib/ui/types.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { Place, until } from '../scenario/harness.ts'

const place = new Place({ RANKZERO_DIR: undefined, SSH_CONNECTION: 'set' })
let run: string

beforeAll(async () => {
  run = (await makeRun(place, 'served')).run
})
afterAll(() => place.dispose())

async function start(args: string[], env = {}): Promise<{ link: URL; ssh: string }> {
  const server = place.start(['ui', '--port', '0', ...args], env)
  const ssh = await until('the hint', 60_000, () => /(ssh -.*)\n/.exec(server.stderr())?.[1])
  return { link: new URL(/open (\S+)/.exec(server.stderr())![1]!), ssh }
}

it('serves the directory that is its argument, and names this host for SSH', async () => {
  const { link, ssh } = await start(['runs'])
  const answer = async () =>
    (await (await fetch(new URL(`api/run-changes${link.search}`, link))).json()) as RunsAnswer
  await expect.poll(answer).toMatchObject({ dir: place.dir, runs: [{ id: run }] })
  expect(ssh).toBe(`ssh -L ${link.port}:localhost:${link.port} ${hostname()}`)
})

it('jumps through the login node inside a Slurm job, and puts the port into the base path', async () => {
  const { link, ssh } = await start(['--base-path', 'node/gpu17/{port}'], {
    SLURM_SUBMIT_HOST: 'login.example',
  })
  expect(ssh).toBe(`ssh -J login.example -L ${link.port}:localhost:${link.port} ${hostname()}`)
  expect(link.pathname).toBe(`/node/gpu17/${link.port}/`)
})

it.each([
  [['no/such'], `no such directory: ${place.root}/no/such`],
  [['--base-path', 'https://hub.example/dash'], 'specify only a path'],
])('refuses %j', async (args, message) => {
  const { code, stderr } = await place.run(['ui', ...args])
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)])
})
