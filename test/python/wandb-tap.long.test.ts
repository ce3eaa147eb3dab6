/** The real wandb under `--take wandb`. test/frameworks/wandb.long.test.ts has the slower cases. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { AGES, type Age, environment } from '../frameworks/environment.ts'
import { Scripts } from '../frameworks/kit.ts'

const SCRIPT = join(import.meta.dirname, 'wandb_tap.py')

function testsOf(age: Age): void {
  let place: Scripts
  let seen: Record<string, unknown>
  let stderr: string

  beforeAll(async () => {
    place = new Scripts(await environment('wandb-alone', age))
    const done = await place.supervised(['--take', 'wandb'], [place.python, SCRIPT])
    seen = JSON.parse(done.stdout) as Record<string, unknown>
    stderr = done.stderr
  })

  afterAll(() => {
    place.dispose()
  })

  it('keeps every public name of the installed package', () => {
    const env = { ...process.env, WANDB_ERROR_REPORTING: 'false' }
    const output = execFileSync(place.python, [SCRIPT, 'names'], { env, encoding: 'utf8' })
    const names = JSON.parse(output) as string[]
    expect(names).toContain('Table.add_column')
    expect(seen['names']).toEqual(expect.arrayContaining(names))
  })

  it('returns a real run without a key, wandb-core, the network or console redirection', () => {
    expect(seen).toMatchObject({
      isReal: true,
      login: true,
      outside: [],
      isConsoleWrapped: false,
      after: null,
    })
    expect(seen['identity']).toEqual(['job7', 'job7', false, true, 'file://', false])
  })

  it('records metrics, config, summary, files and artifacts', () => {
    expect(place.stepsOf('loss')).toEqual({ 0: [0, 2, 4] })
    expect(place.stepsOf('val.acc')).toEqual({ 0: [4] })
    expect(seen).toMatchObject({ summary: [5, { min: 1 }, 0.5, 0.75], version: 'v0' })
    const status = place.status()
    expect(status).toMatchObject({ status: 'finished', project: 'tap', name: 'renamed', tags: ['a'] })
    expect(status.params.map(({ key }) => key).toSorted()).toEqual(['batch', 'lr'])
    expect(place.assets()).toEqual(expect.arrayContaining(['notes.txt', 'table.csv']))
    expect(seen['api_run']).toEqual(['job7', 'job7'])
    expect(seen['api_error']).toContain('Could not find run')
  })

  it('records what forked and spawned children log', () => {
    expect(seen).toMatchObject({ fork: 0, spawn: 0 })
    expect([place.stepsOf('fork'), place.stepsOf('spawn')]).toEqual([{ 0: [5] }, { 0: [5] }])
  })

  it('warns once about each call that needs a server, and about nothing else', () => {
    expect(seen['api']).toEqual([[], []])
    const warnings = stderr.split('\n').filter((line) => /shown once|^wandb:/.test(line))
    const calls = ['link_artifact()', 'project b', 'mark_preempting()']
    expect(warnings).toEqual(calls.map((call) => expect.stringContaining(call)))
  })
}

describe('the newest wandb', () => {
  testsOf('newest')
})
describe.each(AGES.filter((age) => age === 'oldest'))('the %s supported wandb', (age) => {
  testsOf(age)
})
