/** Artifacts of the wandb stand-in and of the Comet drop-in are artifact versions. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'
import { checkArtifacts, stagedIn, versionsIn } from './wandb-artifacts-kit.ts'

let place: Place
beforeEach(() => {
  place = new WheelPlace()
})
afterEach(() => {
  place.dispose()
})

const run = (code: string) => place.run(['run', '--', PYTHON, script(place, code)], envOf(place))

it('wandb: two ranks log one version, which later runs download and build on', async () => {
  await checkArtifacts(place, PYTHON)
}, 120_000)

it('wandb: cleans up after a killed process, reports a bad path, and copes without a snapshot', async () => {
  await run(`
import os, rankzero.wandb as wandb
wandb.Artifact("lost", "model").add_file(__file__)
os._exit(0)
`)
  expect(stagedIn(place)).toHaveLength(1)
  const { code, stderr } = await run(`
import os, rankzero.wandb as wandb
from rankzero._media import snapshot_copy
run = wandb.init()
bad = wandb.Artifact("bad", "model")
bad.add_file(__file__, "../outside")
run.log_artifact(bad).wait()
def full(*_): raise OSError("not enough disk space")
snapshot_copy._Copier.take = full
open("net.pt", "w").write("weights")
run.log_model("net.pt", "net")
os.unlink("net.pt")
`)
  expect(code, stderr).toBe(0)
  expect(stderr).toContain("'../outside' is not a path inside the artifact")
  expect(stderr).toContain('cannot take a snapshot')
  expect(versionsIn(place)).toMatchObject([{ name: 'net', bytes: 7, state: 'complete' }])
  expect(stagedIn(place)).toEqual([])
}, 60_000)

it("wandb and comet_ml: another project's artifact needs that project's name", async () => {
  await run(`import rankzero
rankzero.init(project="vision").artifact("net", b"weights").wait(60)`)
  const attempts = (start: string, get: string) =>
    run(`import sys
${start}
for reference in ("net:latest", "vision/net:latest"):
    try: print(bool(${get}(reference)))
    except Exception as error: print(False); print(error, file=sys.stderr)`)
  const wandb = await attempts('import rankzero.wandb as w; w.init(project="speech")', 'w.use_artifact')
  const start = 'import rankzero.comet as c; experiment = c.Experiment(project_name="speech")'
  const comet = await attempts(start, 'experiment.get_artifact')
  for (const { stdout, stderr } of [wandb, comet]) {
    expect([stdout, stderr]).toEqual(['False\nTrue\n', expect.stringContaining('use vision/net:latest')])
  }
}, 120_000)

it('comet_ml: logs artifacts and models, and reads them back by version and alias', async () => {
  const { code, stderr } = await run(`
import io, pathlib
from rankzero.comet import Artifact, Experiment
experiment = Experiment()
data = Artifact("my@data", "dataset", aliases=["raw"], metadata={"rows": 1})
data.add(io.StringIO("a"), "a.txt")
data.add_remote("gs://bucket/b.bin")
assert experiment.log_artifact(data).version == "1.0.0"
got = experiment.get_artifact("team/my@data:1.0.0")
assert got.metadata == {"rows": 1} and [one.link for one in got.remote_assets] == ["gs://bucket/b.bin"]
next = got.download("out")
assert pathlib.Path("out/a.txt").read_text() == "a"
next.add(io.BytesIO(b"c"), "c.txt")
next.version = "1.1.0"
experiment.log_artifact(next)
assert len(experiment.get_artifact("my@data", version_or_alias="1.1.0").assets) == 3
experiment.log_model("net", "out", metadata={"epoch": 1})
assert experiment.get_artifact("absent") is None
`)
  expect(code, stderr).toBe(0)
  expect(stderr).toMatch(/get_artifact: .*absent.* not found/)
  expect(versionsIn(place)).toMatchObject([
    { name: 'my%40data', version: 1, files: 2, aliases: ['raw'] },
    { name: 'my%40data', version: 2, files: 3, used: expect.arrayContaining(['my%40data:1']) },
    { name: 'net', type: 'model', files: 1, metadata: { epoch: 1 } },
  ])
  expect(place.status().assets!.newest).toMatchObject([{ name: 'out/a.txt', type: 'model-element' }])
}, 60_000)
