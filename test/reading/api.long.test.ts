/** `wandb.Api()` and Comet's `API` read local runs, in the installed package. */
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { BIN, WheelPlace } from '../packages/wheel.ts'

const PYTHON = join(BIN, 'python')
const scriptPath = (name: string): string => join(import.meta.dirname, name)

type Value = [metric: string, step: number, value: number]

const sorted = (values: Value[]): Value[] =>
  values.toSorted((a, b) => a[0].localeCompare(b[0]) || a[1] - b[1])

function begin() {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: 'no', RANKZERO_BACKEND: 'local' })
  onTestFinished(() => place.dispose())
  async function run(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await place.run(command)
    expect(code, stderr).toBe(0)
    return stdout
  }
  return { place, run }
}

it.each(['wandb', 'comet'])('the API of %s reads what export prints', async (library) => {
  const { place, run } = begin()
  const script = [PYTHON, scriptPath('histories.py'), library]
  await run('run', '--take', library, '--', ...script, '0')
  await run('run', '--take', library, '--', ...script, '300')
  const before = place.runs()
  const read = JSON.parse(await run(...script, 'read')) as [string, Value[], object][]
  expect(read).toHaveLength(2)
  for (const [key, values, last] of read) {
    const exported = sorted(place.rows(key).map(({ metric, step, value }) => [metric, step, Number(value)]))
    expect(exported.filter(([, step]) => step >= 300).length).toBeGreaterThan(300)
    expect(sorted(values)).toEqual(exported)
    expect(last).toEqual(Object.fromEntries(exported.map(([metric, , value]) => [metric, value])))
  }
  expect(place.runs()).toEqual(before)
})

it('a rank lists the run of its job only after opening it, or after an earlier job', async () => {
  const { place, run } = begin()
  const flags = ['--take', 'wandb', '--nproc', '2', '--project', 'p', '--name', 'a', '--key', 'k']
  for (const before of [[], ['a']]) {
    await run('run', ...flags, '--resume', 'allow', '--', PYTHON, scriptPath('training.py'))
    for (const rank of [0, 1]) {
      expect(JSON.parse(readFileSync(join(place.root, `seen-${rank}.json`), 'utf8'))).toEqual({
        before,
        own: ['a', 'running', 0.5],
        has_row: true,
        after: ['a'],
      })
    }
    rmSync(join(place.root, 'logged'))
  }
})

it('reads sweeps, files and artifacts, and raises for what is unknown', async () => {
  const { run } = begin()
  const errors = ['already exists', 'no such file', 'Could not find run', 'absent:latest', 'note.txt']
  expect(JSON.parse(await run(PYTHON, scriptPath('members.py')))).toEqual({
    sweep: ['PENDING', 'RUNNING', 'FINISHED'],
    states: ['finished', 'failed'],
    summary: [2, { _type: 'html-file' }],
    file: '1',
    version: ['net:v1', 'model', '2'],
    errors: errors.map((text) => expect.stringContaining(text)),
    count: 2,
    without_store: [],
    disabled: [[], false],
  })
})
