/** The real wandb package against the fake server: as the specification, and as `wandb sync`. */
import { createHash } from 'node:crypto'
import { beforeAll, describe, expect, it } from 'vitest'
import { STEP_AXIS } from '../../lib/backend/wandb/core-step.ts'
import { environment } from '../frameworks/environment.ts'
import { Job, startServer, withoutTimes } from './job.ts'
import { openSite, SCRIPTS, type Site } from './sdk.ts'
import type { FakeRun, Request } from './server.js'

type Values = Record<string, unknown>

let python: string
beforeAll(async () => {
  python = await environment('wandb', 'newest')
})

const TAKE = ['run', '--take', 'wandb', '--backend', 'wandb', '--']
const END = { RANKZERO_WANDB_UPLOAD: 'end' }

const script = (site: Site, args: string, env?: NodeJS.ProcessEnv): ReturnType<Site['run']> =>
  site.rankzero([...TAKE, python, SCRIPTS, ...args.split(' ')], env)

/** The intended differences are those of docs/reference/tracker-support.md. */
function comparable(values: Values, run: FakeRun, prefix = ''): Values {
  const entries = Object.entries(values).flatMap(([name, value]): [string, unknown][] => {
    if (value?.constructor !== Object) return [[prefix + name, value]]
    const { _type: type, path, caption, width, height, values: counts } = value as Values
    // Intended difference: histograms are rebinned.
    if (type === 'histogram') return [[name, (counts as number[]).reduce((a, b) => a + b)]]
    // Intended difference: images are encoded by rankzero, so their bytes and file names differ.
    if (type === 'image-file') {
      const stored = createHash('sha256')
        .update(run.files.get(String(path))!)
        .digest('hex')
      expect([stored, run.announced.has(String(path))]).toEqual([(value as Values)['sha256'], true])
      return [[name, { caption, width, height }]]
    }
    return Object.entries(comparable(value as Values, run, `${prefix}${name}.`))
  })
  // Intended difference: each line has its true step.
  return Object.fromEntries(entries.filter(([name]) => !name.startsWith('_wandb.') && name !== STEP_AXIS))
}

function shown(run: FakeRun): Values {
  const { groupName, jobType, program, tags = [], notes } = run.facts
  // Intended difference: the config has the key `rankzero`.
  const config = Object.entries(run.config).filter(([name]) => !['rankzero', '_wandb'].includes(name))
  return {
    history: withoutTimes(run.history).map((line) => comparable(line, run)),
    summary: comparable(withoutTimes([run.summary])[0]!, run),
    config: Object.fromEntries(config),
    axes: run.axes,
    about: { project: run.project, groupName, jobType, program, tags, notes },
    model: run.files.get('model.txt')?.toString(),
    hasMetadata: run.files.has('wandb-metadata.json') && run.files.has('requirements.txt'),
    end: [run.states.at(-1), run.exitcode],
  }
}

/** Each field, argument and variable of a GraphQL document, with the fields that enclose it. */
function termsOf(query: string): string[] {
  const [terms, path]: [string[], string[]] = [[], []]
  let field = ''
  for (const [token] of query.matchAll(/\([^)]*\)|\w+|[{}]/g)) {
    if (token === '{') path.push(field)
    else if (token === '}') path.pop()
    else if (token.startsWith('(')) {
      const pairs = token.replace(/\s/g, '').match(/[$\w]+:[^,{})]*/g) ?? []
      terms.push(...pairs.map((pair) => `${[...path, field].join('.')}(${pair})`))
    } else terms.push([...path, (field = token)].join('.'))
  }
  return terms
}

function fieldsOf(requests: readonly Request[]): string[] {
  const all = requests.flatMap(({ operation, body }) => {
    const { query = '', variables, files = {} } = body
    const parts = Object.entries(files as Record<string, object>)
    return [
      ...Object.keys(body),
      ...termsOf(query),
      ...Object.keys(variables ?? {}),
      ...parts.flatMap(([name, part]) => Object.keys(part).map((key) => `${name} ${key}`)),
    ].map((field) => `${operation}: ${field}`)
  })
  return [...new Set(all)]
}

const CASES: [name: string, launches: string[], steps: number][] = [
  ['a training with media and a custom axis', ['training'], 12],
  ['implicit steps', ['implicit_steps'], 5],
  ['a failure', ['failure'], 1],
  ['a resumed run', ['resumed 0', 'resumed 5'], 10],
]

describe.each(['live', 'end'])('with upload %s', (mode) => {
  it.each(CASES)('ends as the wandb package does: %s', async (_, launches, steps) => {
    const [sdk, ours] = [await openSite(python), await openSite(python)]
    for (const args of launches) {
      const real = await sdk.run([python, SCRIPTS, ...args.split(' ')])
      const taken = await script(ours, args, { RANKZERO_WANDB_UPLOAD: mode, WANDB_RESUME: 'allow' })
      expect(taken.code, taken.stderr + real.stderr).toBe(real.code)
      expect(taken.stderr).not.toContain('backend wandb')
    }
    expect(sdk.server.run.history).toHaveLength(steps)
    expect(shown(ours.server.run)).toEqual(shown(sdk.server.run))
    expect(ours.server.run.violations).toEqual([])
    expect(ours.place.audit()).toMatchObject({ balanced: true, complete: true })
    if (launches[0] !== 'training' || mode !== 'live') return
    // Intended difference: rankzero applies the wait between alerts itself.
    const alerts = sdk.server.run.alerts.map((alert) => ({ ...alert, runName: ours.server.run.name }))
    expect(ours.server.run.alerts).toEqual([{ ...alerts[0], waitDuration: 0 }])

    // These two are made only after a preemption or a lost position.
    const preempted = await sdk.run([python, SCRIPTS, 'preempted'])
    const job = new Job(await startServer()).start(1)
    job.log(0, 0, { loss: 1 })
    await job.end('preempted')
    await job.losePosition().sync('failed')
    expect(job.server.run.states.slice(0, 3), preempted.stderr).toEqual(sdk.server.runs[1]!.states)
    const known = fieldsOf(sdk.server.requests)
    const used = fieldsOf([...ours.server.requests, ...job.server.requests])
    expect(used).toContain('RunResumeStatus: RunResumeStatus.model.bucket.historyTail')
    expect(used.filter((field) => !known.includes(field))).toEqual([])
  })
})

it.each(['live', 'end'])('rewinds the run for resume_from as the wandb package does: %s', async (mode) => {
  const [sdk, ours] = [await openSite(python), await openSite(python)]
  for (const args of ['resumed 0', 'rewound']) {
    const real = await sdk.run([python, SCRIPTS, ...args.split(' ')])
    const taken = await script(ours, args, { RANKZERO_WANDB_UPLOAD: mode })
    expect([real.code, taken.code], real.stderr + taken.stderr).toEqual([0, 0])
  }
  expect(sdk.server.run.history.map(({ loss }) => loss)).toEqual([0, 1, 2, 103, 104, 105, 106, 107])
  expect(shown(ours.server.run)).toEqual(shown(sdk.server.run))
  const [known, used] = [sdk, ours].map(({ server }) =>
    fieldsOf(server.requests.filter(({ operation }) => operation === 'RewindRun')),
  )
  expect(known).toEqual(expect.arrayContaining(used!))
  expect(ours.place.audit()).toMatchObject({ balanced: true, complete: true })
})

describe('wandb sync', () => {
  const stepsOf = ({ server }: Site): unknown[] => server.run.history.map(({ _step }) => _step)
  const isHistory = ({ body }: Request): boolean => body['files']?.['wandb-history.jsonl'] !== undefined

  it.each([
    ['history', isHistory],
    ['file', ({ path }: Request) => path.endsWith('model.txt')],
    ['upload address', ({ operation }: Request) => operation === 'CreateRunFiles'],
  ])('leaves the run pending after a refused %s, and rankzero sync completes it', async (_, isRefused) => {
    const site = await openSite(python)
    site.server.fault = (request) => (isRefused(request) ? { status: 403 } : null)
    const { stderr } = await script(site, 'training', END)
    expect(stderr).toMatch(/backend wandb cannot deliver: wandb sync: .*pending: \d+ to wandb/s)
    expect(site.place.audit().complete).toBe(false)
    site.server.fault = () => null
    const synced = await site.rankzero(['sync'])
    expect(synced.code, synced.stdout + synced.stderr).toBe(0)
    expect(stepsOf(site)).toEqual([...Array(12).keys()])
    expect([site.server.run.files.has('model.txt'), site.place.audit().complete]).toEqual([true, true])
  })

  it('is not repeated while the server does not say which lines it has', async () => {
    const site = await openSite(python)
    await script(site, 'resumed 0', END)
    site.server.fault = ({ operation }) => (operation === 'RunResumeStatus' ? { status: 400 } : null)
    const { stderr } = await script(site, 'resumed 5', END)
    expect(stderr).toContain('stays pending, because wandb sync could repeat the steps that W&B has')
    expect(stepsOf(site)).toHaveLength(5)
    expect(site.place.status().backends[1]).toMatchObject({ pending: 5 })
  })

  it('uploads a run whose live requests the server has refused', async () => {
    const site = await openSite(python)
    // Only the wandb package asks for the server's features.
    const hasSeenSdk = (): boolean =>
      site.server.requests.some((one) => one.operation === 'ServerFeaturesQuery')
    site.server.fault = ({ operation }) =>
      operation === 'file_stream' && !hasSeenSdk() ? { status: 400 } : null
    const { stderr } = await script(site, 'training')
    expect(stderr).toContain('W&B refused live delivery (file_stream: HTTP 400')
    expect([stepsOf(site), site.server.run.states.at(-1)]).toEqual([[...Array(12).keys()], 'finished'])
    expect(site.place.audit().complete).toBe(true)
  })
})
