/** Where calls without a step continue from a state. Both clients run the cases of state-steps.json. */
import { resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from './harness.ts'
import { CASES } from './state-steps.ts'

const IN_PYTHON = `import json, os, sys, time, rankzero
job, rank = sys.argv[1], int(os.environ["RANK"])
commands = [one.split() for one in sys.argv[2 + rank].split(", ")]
run = rankzero.init(fork_from=json.load(open(commands[0][1])) if commands[0][0] == "fork" else None)
run.define("loss", best="min")
for name, *words in commands:
    if name == "log":
        for _ in range(int(words[0])): run.log({"loss": int(words[1])})
    elif name == "eval":
        for _ in range(int(words[0])): run.log({"val": 0})
    elif name == "save":
        with open(words[0], "w") as file: json.dump(run.state_dict(), file)
    elif name == "load":
        run.load_state_dict(json.load(open(words[0])))
    elif name == "best":
        assert run.summary.best == {"loss": int(words[0])}, run.summary.best
    elif name == "meet":
        open(f"{job}{words[0]}{rank}", "w").close()
        while not os.path.exists(f"{job}{words[0]}{1 - rank}"): time.sleep(0.01)
        time.sleep(0.02)`

const IN_NODE = `import assert from 'node:assert'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from '${resolve(import.meta.dirname, '../../dist/index.js')}'
const [job, rank] = [process.argv[2], Number(process.env.RANK)]
const commands = process.argv[3 + rank].split(', ').map((one) => one.split(' '))
const read = (file) => JSON.parse(readFileSync(file, 'utf8'))
const run = init(commands[0][0] === 'fork' ? { forkFrom: read(commands[0][1]) } : {})
run.define('loss', { best: 'min' })
for (const [name, first, second] of commands) {
  if (name === 'log') for (let i = 0; i < first; i++) run.log({ loss: Number(second) })
  if (name === 'eval') for (let i = 0; i < first; i++) run.log({ val: 0 })
  if (name === 'save') writeFileSync(first, JSON.stringify(run.stateDict()))
  if (name === 'load') run.loadStateDict(read(first))
  if (name === 'best') assert.deepEqual(run.summary.best, { loss: Number(first) })
  if (name !== 'meet') continue
  writeFileSync(job + first + rank, '')
  while (!existsSync(job + first + (1 - rank))) await sleep(10)
  await sleep(20)
}`

describe.each([
  ['Python', PYTHON, IN_PYTHON, 'train.py'],
  ['Node', process.execPath, IN_NODE, 'train.mjs'],
])('in %s', (_, program, code, file) => {
  it.for(CASES)('$name', { timeout: 180_000 }, async ({ jobs, curve }, test) => {
    const place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
    test.onTestFinished(() => place.dispose())
    for (const [job, ranks] of jobs.entries()) {
      const resume = /^(fork|new)/.test(ranks[0]!) ? [] : ['--key', 'k', '--resume', 'allow']
      const command = [
        '--nproc',
        `${ranks.length}`,
        '--',
        program,
        script(place, code, file),
        `${job}`,
        ...ranks,
      ]
      const { code: status, stderr } = await place.run(['run', ...resume, ...command], envOf(place))
      expect(status, stderr).toBe(0)
      expect(stderr).not.toContain('its step is not known')
    }
    expect(
      place
        .rows()
        .filter(({ metric }) => metric === 'loss')
        .map(({ step, value }) => `${step}:${value}`)
        .join(' '),
    ).toBe(curve)
  })
})
