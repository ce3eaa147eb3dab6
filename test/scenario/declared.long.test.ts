/** A script that asks to resume finds its run, by any ID or key that it has been given. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'
import { S3Server } from '../trackers/s3-server.ts'
import { CLI } from './harness.ts'

/** `train VALUE [ID [RESUME]]` logs at the next step, and saves its ID. `%` in an ID is the rank. */
const WANDB = `
import os, sys
from rankzero import wandb
value, given, resume = [*sys.argv[1:], None, None][:3]
given = given and given.replace("%", os.getenv("RANK", ""))
run = wandb.init(project="p", config={"of": value}, id=given, resume=resume)
assert run.resumed or resume != "must"
run.log({"loss": int(value)})
if not given: open("id-" + value, "w").write(run.id)
assert "CRASH" not in os.environ
run.finish()
if "AGAIN" in os.environ: wandb.init(project="p", id=run.id, resume="must").log({"loss": 9})`

/** Only rank 0 passes the key. */
const KEYED = {
  python: `
import os, sys, rankzero
keyed = {"key": "k", "resume": "allow"} if os.environ["RANK"] == "0" else {}
rankzero.init(config={"of": sys.argv[1]}, **keyed).log({"loss": int(sys.argv[1])})`,
  node: `
const keyed = process.env.RANK === '0' ? { key: 'k', resume: 'allow' } : {}
const of = Number(process.argv[2])
require(${JSON.stringify(join(CLI, '../../index.cjs'))})
  .init({ config: { of }, ...keyed }).log({ loss: of })`,
}

/** `ranks '1 0' ARGS` starts the two ranks of a launch in this order, and `pair ARGS` at once. */
const SHELL = `
set -e
train() { "$INTERPRETER" train "$@"; }
rank() { RANK=$1 LOCAL_RANK=$1 WORLD_SIZE=2 LOCAL_WORLD_SIZE=2 train "\${@:2}"; }
ranks() { for r in $1; do rank $r "\${@:2}"; done; }
pair() { rank 0 "$@" & rank 1 "$@"; wait $!; }
job() { "${RANKZERO}" run --exit-timeout 60 "\${@:2}" -- bash -ec "$1"; }
export -f train rank ranks pair`

function newPlace(): WheelPlace {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: 'no' })
  onTestFinished(() => place.dispose())
  return place
}

async function play(place: WheelPlace, jobs: string, code = WANDB, env = {}): Promise<string> {
  script(place, code, 'train')
  const done = await place.run(['/bin/bash', '-c', `${SHELL}\n${jobs}`], { INTERPRETER: PYTHON, ...env })
  expect([done.code, done.stderr]).toEqual([0, expect.not.stringMatching(/pending|undelivered|stays open/)])
  return done.stderr
}

/** The value of each point that counts, by step. */
const valuesOf = (place: WheelPlace, run: string): string =>
  place
    .points(run)
    .filter(({ superseded }) => !superseded)
    .sort((a, b) => a.step - b.step)
    .map(({ value }) => value)
    .join('')

const allValues = (place: WheelPlace): string[] =>
  place
    .runs()
    .map((run) => valuesOf(place, run))
    .sort()

it.each([
  [
    'saved IDs of two runs',
    `job 'train 1; train 2; train 3 $(<id-1) must; train 4 $(<id-2) must'`,
    ['13', '24'],
  ],
  ['the ID of a crashed later run', `job 'train 1; CRASH=1 train 2 || train 3 $(<id-2) must'`, ['1', '23']],
  [
    'IDs that were passed without a resume',
    `job 'train 1 a; train 2 b; train 3 b must; train 4 a must'`,
    ['14', '23'],
  ],
  ['WANDB_RUN_ID', `job 'train 1; WANDB_RUN_ID=$(<id-1) WANDB_RESUME=must train 2'`, ['12']],
  ['an ID of the same process', `export AGAIN=1; job 'train 1; train 2 b'`, ['19', '29']],
  [
    'one ID per rank',
    `job 'pair 1 r%'; job 'pair 2 r% must'; job 'train 3 r0 must; train 4 r1 must'`,
    ['112234'],
  ],
  [
    'an ID that --key has overruled',
    `for a in '1 a' '2 a must'; do job "train $a" --key k --resume allow; done; job 'train 3 a must'`,
    ['123'],
  ],
  [
    'the ID of an older run of a key',
    `job 'train 1' --key k; job 'train 2' --key k; job 'train 3 $(<id-1) must'`,
    ['13', '2'],
  ],
])('a drop-in resumes by %s', async (_, jobs, expected) => {
  const place = newPlace()
  await play(place, jobs)
  expect(allValues(place)).toEqual(expected)
  expect(place.runs().map((run) => place.picture(run)?.status)).toEqual(expected.map(() => 'finished'))
})

it('each ID finds its run in a bucket, from a new machine', async () => {
  const place = newPlace()
  const server = await new S3Server(place.root, 'minio').start()
  onTestFinished(() => server.kill())
  await server.bucket('lab')
  Object.assign(place.env, server.env, { RANKZERO_DIR: 's3://lab/runs' })
  const onNewMachine = (job: string) => play(place, `HOME=$(mktemp -d -p "$PWD") job '${job}'`)
  await onNewMachine('pair 1 r%')
  const { run } = place.status()
  for (const job of ['pair 2 r% must', `train 3 ${run} must`]) await onNewMachine(job)
  expect(valuesOf(place, run)).toBe('11223')
})

it.each(['python', 'node'] as const)(
  'a key that only rank 0 passes loses no values, in %s',
  async (client) => {
    const place = newPlace()
    const jobs = `job "ranks '1 0' 1; ranks '0 1' 2"; job "ranks '0 1' 3; ranks '1 0' 4"`
    const stderr = await play(
      place,
      jobs,
      KEYED[client],
      client === 'node' ? { INTERPRETER: process.execPath } : {},
    )
    expect(allValues(place)).toEqual(['112233', '44'])
    expect(stderr.match(/Pass key and resume to init\(\) on every rank/g)).toHaveLength(1)
  },
)
