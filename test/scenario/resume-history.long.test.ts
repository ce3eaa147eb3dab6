/** A resume says what it has discarded or lacks, and a rewind can be undone. */
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const START = `import json, rankzero
run = rankzero.init()
run.define("loss", best="min")
def train(first, end):
    for step in range(first, end): run.log({"loss": 100 - step}, step=step)
def save(): json.dump(run.state_dict(), open("state.json", "w"))
def load(): run.load_state_dict(json.load(open("state.json")))
`

async function job(code: string): Promise<string> {
  const command = ['run', '--key', 'k', '--resume', 'allow', '--', PYTHON, script(place, START + code)]
  const { code: status, stderr } = await place.run(command, envOf(place))
  expect(status, stderr).toBe(0)
  return stderr
}

const ledger = (): string => join(place.dir, place.runs()[0]!, 'ledger.sqlite')

it('undo-rewind restores the history that a rewind to an early checkpoint has hidden', async () => {
  const stderr = await job(
    'train(0, 3); save(); train(3, 10); load(); run.log({"loss": 98, "test": 1}, step=2); train(3, 5)',
  )
  const [run] = place.runs()
  expect(stderr).toContain(
    `discarded steps 3 to 9 of loss. To undo this once the run has ended: rankzero undo-rewind ${run}`,
  )
  expect(place.status()).toMatchObject({ rewound: 7, metrics: [{ step: 4, best: { step: 4 } }, {}] })
  expect((await place.run(['status'])).stdout).toMatch(/^points +\d+ logged, 0 lost, 0 pending$/m)

  expect(await place.run(['undo-rewind', run!])).toMatchObject({ code: 0 })
  expect(place.rows()).toHaveLength(11)
  const status = place.status()
  expect(status).toMatchObject({
    state: 'ended',
    status: 'finished',
    metrics: [{ step: 9, best: { step: 9 } }, {}],
  })
  expect([status.rewound, status.rewinds, place.audit().problems]).toEqual([undefined, undefined, []])
  expect((await place.run(['undo-rewind', run!])).stderr).toContain('no rewind of run')
})

it.each(['older', 'missing'])('a run whose ledger is %s continues, and records the gap', async (how) => {
  await job('train(0, 5)')
  copyFileSync(ledger(), join(place.root, 'backup'))
  await job('train(5, 10); save()')
  if (how === 'missing') rmSync(ledger())
  else writeFileSync(ledger(), readFileSync(join(place.root, 'backup')))
  expect((await place.run(['status'])).stderr).toContain('incomplete')

  expect(await job('load(); train(10, 12)')).toMatch(/continued from a ledger with \d+ of its \d+ entries/)
  expect(place.status().gaps![0]).toContain('earlier values are missing')
  const { stdout, stderr } = await place.run(['export'])
  expect(stderr).toContain('earlier values are missing')
  expect([place.runs().length, stdout.trim().split('\n').length]).toEqual([1, how === 'older' ? 7 : 2])
})

it('each job records how many came before it', async () => {
  await job('train(0, 1)')
  await job('train(1, 2)')
  expect(place.status().continuations).toMatchObject([{ follows: { jobs: 1, processes: 1 } }])
})
