/** What a script logs through wandb becomes the same W&B artifacts as with the real wandb alone. */
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, expect, it } from 'vitest'
import { environment } from '../frameworks/environment.ts'
import { PYTHON, script } from '../python/kit.ts'
import { openSite, type Site } from './sdk.ts'

const pythons = { newest: '', oldest: '' }
beforeAll(async () => {
  pythons.newest = await environment('wandb-alone', 'newest')
  pythons.oldest = await environment('wandb-alone', 'oldest')
})

const SCRIPT = `import pathlib, wandb
run = wandb.init(project="p")
for epoch in range(3):
    run.log({"loss": 1 / (epoch + 1)})
    pathlib.Path("net.pt").write_text("weights %d" % epoch)
    model = wandb.Artifact("net", "model", "A network", {"epoch": epoch})
    model.add_file("net.pt", "weights/net.pt")
    run.log_artifact(model, aliases=["best", "10%"] if epoch < 2 else None, tags=["small"])
data = wandb.Artifact("data", "dataset")
data.add_reference(pathlib.Path("net.pt").absolute().as_uri())
run.log_artifact(data)
run.finish()
`
const RUN = ['run', '--take', 'wandb', '--backend', 'wandb', '--nproc', '1', '--']

function received({ server }: Site) {
  const { committed } = server.artifacts
  expect(new Set(committed.map(({ run }) => run))).toEqual(new Set([server.runs.at(-1)?.name]))
  server.artifacts.all = []
  return committed.map((one) => ({ ...one, run: '' })).toSorted((a, b) => a.name.localeCompare(b.name))
}

async function backendOf(site: Site) {
  return JSON.parse((await site.rankzero(['status', '--json'])).stdout).backends[1]
}

it.each([
  ['newest', 'live'],
  ['newest', 'end'],
  ['oldest', 'live'],
] as const)(
  'with the %s wandb and upload mode %s',
  async (version, mode) => {
    const site = await openSite(pythons[version])
    const command = [pythons[version], script(site.place, SCRIPT)]
    const alone = await site.run(command)
    expect(alone.code, alone.stderr).toBe(0)
    const expected = received(site)
    expect(expected.map(({ aliases }) => aliases)).toEqual([['latest'], [], ['10%', 'best'], ['latest']])

    const env = { RANKZERO_WANDB_UPLOAD: mode, RANKZERO_EXIT_TIMEOUT: '' }
    const through = await site.rankzero([...RUN, ...command], env)
    expect(through.code, through.stderr).toBe(0)
    expect(received(site), through.stderr).toEqual(expected)
    expect(await backendOf(site)).toMatchObject({ state: 'ended', pending: 0, versions: { pending: 0 } })
    const run = site.server.runs[1]
    expect([run?.states, run?.violations, run?.history.length]).toEqual([['running', 'finished'], [], 3])
    expect((await site.rankzero(['audit'])).code).toBe(0)
  },
  90_000,
)

it('ends the run with a tag if wandb is not installed, and delivers the versions once it is', async () => {
  const site = await openSite(PYTHON)
  const env = { RANKZERO_EXIT_TIMEOUT: '' }
  const job = await site.rankzero([...RUN, PYTHON, script(site.place, SCRIPT)], env)
  expect(job.stderr).toMatch(/uploading artifacts needs W&B's Python client.* -m pip install wandb/)
  const { run } = site.server
  expect([run.states, run.history.length]).toEqual([['running', 'finished'], 3])
  expect(run.facts['tags']).toEqual(['rankzero: 4 versions pending'])
  expect(await backendOf(site)).toMatchObject({ pending: 0, versions: { pending: 4 } })

  const sync = await site.rankzero(['sync'], withWandb())
  expect(sync.code, sync.stdout + sync.stderr).toBe(0)
  expect([received(site).length, run.facts['tags'], run.states]).toEqual([4, [], ['running', 'finished']])
}, 90_000)

const withWandb = () => ({ PATH: `${pythons.newest.replace(/\/[^/]+$/, '')}:${process.env['PATH']}` })

it('keeps the versions of an offline run for a later sync', async () => {
  const site = await openSite(pythons.newest)
  const job = await site.rankzero([...RUN, pythons.newest, script(site.place, SCRIPT)], {
    WANDB_MODE: 'offline',
  })
  expect(job.stderr).toMatch(/artifacts wait because WANDB_MODE is offline/)
  expect(site.server.requests).toEqual([])
  const command = /run (wandb sync \S+), then/.exec(job.stderr)?.[1] ?? ''
  expect((await site.run(command.split(' '))).code).toBe(0)
  const sync = await site.rankzero(['sync'])
  expect(sync.code, sync.stdout + sync.stderr).toBe(0)
  expect([received(site).length, site.server.run.history.length]).toEqual([4, 3])
}, 90_000)

it('counts a version that W&B rejects, and sends the next', async () => {
  const site = await openSite(pythons.newest)
  site.server.fault = ({ operation, body }) =>
    operation === 'CreateArtifact' && JSON.stringify(body).includes('"net"') ? { status: 400 } : null
  const job = await site.rankzero([...RUN, pythons.newest, script(site.place, SCRIPT)])
  expect(job.stderr).toMatch(/version net:3 was not delivered/)
  expect(received(site).map(({ name }) => name)).toEqual(['data'])
  expect(site.server.run.facts['tags']).toEqual(['rankzero: 3 versions refused'])
}, 90_000)

it.each([
  ['waits for an upload that is answered after the exit timeout', 14_000, 0],
  ['gives up an upload that is never answered', 600_000, 4],
])(
  '%s',
  async (_, delayMs, pending) => {
    const site = await openSite(pythons.newest)
    site.server.delay = ({ path }) =>
      path.startsWith('/artifact/0/weights') ? sleep(delayMs, null, { ref: false }) : undefined
    const command = [...RUN, pythons.newest, script(site.place, SCRIPT)]
    const job = await site.rankzero(command, { RANKZERO_EXIT_TIMEOUT: '' })
    expect(await backendOf(site), job.stderr).toMatchObject({ pending: 0, versions: { pending } })
    const { states, history, facts } = site.server.run
    expect([states, history.length]).toEqual([['running', 'finished'], 3])
    expect(facts['tags']).toEqual(pending > 0 ? ['rankzero: 4 versions pending'] : undefined)
  },
  90_000,
)
