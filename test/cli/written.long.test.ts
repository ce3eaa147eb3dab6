/** What a command could not write is an error of it; a reader that has had enough is none. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { CLI, Place } from '../scenario/harness.ts'

let place: Place
beforeAll(async () => {
  place = new Place()
  const code = 'import rankzero\nrun = rankzero.init()\n'
    + 'for step in range(3000): run.log({"loss": 1, "val_loss": 2}, step=step)\nrun.text("said")\nrun.end()\n'
  writeFileSync(join(place.root, 'train.py'), code)
  const done = await place.run(['run', '--', 'python3', 'train.py'])
  expect(done.code, done.stderr).toBe(0)
})
afterAll(() => place.dispose())

/** Of a shell's command line, in which `rankzero` stands for ours. */
const shell = (line: string) => place.run(
  ['/bin/bash', '-c', `set -o pipefail; rankzero() { "${process.execPath}" "${CLI}" "$@"; }; ${line}`])

const COMMANDS = [
  'status', 'status --json', 'console', 'console --json', 'export', 'export --format csv', 'export --points',
  'audit', 'audit --json', 'sync --json', 'config show', 'config show --json', 'doctor', 'doctor --json',
  'export --help', '--version',
]

describe.each(COMMANDS)('rankzero %s', (args) => {
  it('onto a full disk exits 1 and says why', async () => {
    const done = await shell(`rankzero ${args} > /dev/full`)
    expect([done.code, done.stdout]).toEqual([1, ''])
    expect(done.stderr).toMatch(/^rankzero: could not finish writing the output: ENOSPC.* \[OUTPUT\]$/m)
    expect(done.stderr.match(/^rankzero: to do: /gm)).toHaveLength(1)
  })

  it('before a reader that leaves is quiet', async () => {
    const done = await shell(`rankzero ${args} | head -c 1`)
    expect([done.code, done.stderr]).toEqual([0, ''])
  })
})

describe('rankzero run', () => {
  it('has the exit status of COMMAND, whatever happens to the output', async () => {
    for (const onto of ['> /dev/full', '2> /dev/full', '> /dev/full 2>&1', '--nproc 2 --']) {
      const run = 'rankzero run --dir other'
      const line = onto.startsWith('-') ? `${run} ${onto} sh -c 'echo a; exit 7' > /dev/full`
        : `${run} -- sh -c 'exit 7' ${onto}`
      expect([onto, (await shell(line)).code]).toEqual([onto, 7])
    }
  })
})

describe('export', () => {
  it.each([
    ['Loss', "did you mean 'loss'?"], ['VAL*', "did you mean 'val_loss'?"], ['los', "did you mean 'loss'?"],
    ['speed', 'the run has loss, val_loss'],
  ])('--metric %s says that nothing matches', async (glob, hint) => {
    const done = await place.run(['export', '--metric', glob])
    expect([done.code, done.stdout]).toEqual([0, ''])
    expect(done.stderr).toBe(`rankzero: no metric matches '${glob}': ${hint}\n`)
  })

  it('to -, /dev/stdout and a substituted process is what it is to a file', async () => {
    const whole = await place.run(['export'])
    for (const out of ['-', '/dev/stdout', '>(cat)', '/dev/stdout | cat']) {
      const done = await shell(`rankzero export --out ${out}; wait $!`)
      expect([out, done.stdout]).toEqual([out, whole.stdout])
    }
    // `cat` shares our stdout, and fails on a full pipe if we have left that non-blocking.
    const slowly = await shell('{ rankzero export --out >(cat); } | { read -r _; sleep 1; wc -l; }')
    expect([slowly.stderr, slowly.stdout]).toEqual(['', '5999\n'])
    const quiet = await shell('rankzero export --out >(head -c 1 > /dev/null)')
    expect([quiet.code, quiet.stderr]).toEqual([0, ''])
  })
})
