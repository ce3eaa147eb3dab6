/** The scripts of docs/guide/which-run.md give the runs that it states. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { BIN, WheelPlace } from '../packages/wheel.ts'
import { script } from '../python/kit.ts'
import { ROOT } from '../setup/tiers.js'

const PAGE = readFileSync(join(ROOT, 'docs/guide/which-run.md'), 'utf8')
const SCRIPTS = [...PAGE.matchAll(/```sh\n([^`]+)```\n\nThis gives \*\*(\d)/g)]

/** It fails after `end()`, which only the exit hooks see. */
const PROGRAM = `
import os, sys, rankzero
def main():
    with rankzero.init(config={"layers": 2}) as run:
        run.log({str(os.getpid()): 1})
    print("logged")
    return "FAILS" in os.environ
sys.exit(main())`

it.each(SCRIPTS.map(([, text = '', runs]) => [text, Number(runs)]))('script %$', async (text, runs) => {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: 'no', PATH: `${BIN}:${process.env['PATH']}` })
  onTestFinished(() => place.dispose())
  for (const name of ['train.py', 'test.py']) script(place, PROGRAM, name)
  const job = text.replace(/python.*\|\|/, 'FAILS=1 $&')
  const { code, stdout, stderr } = await place.run(['run', '--exit-timeout', '60', '--', 'bash', '-c', job])
  expect([code, place.runs().length], stderr).toEqual([0, runs])
  expect(place.runs().flatMap((run) => place.picture(run)?.metrics)).toHaveLength(
    stdout.split('logged').length - 1,
  )
  expect(stderr.split('this launch starts a new run')).toHaveLength(runs)
})
