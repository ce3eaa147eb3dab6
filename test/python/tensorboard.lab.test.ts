/** `--take tensorboard` with the real writers. test/frameworks/tensorboard.test.ts has more seeds. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Place } from '../scenario/harness.ts'
import { envOf, script, VENV_PYTHON } from './kit.ts'
import { expectSameAsTensorBoard, QUIET } from './tensorboard-differential.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const warningsOf = (stderr: string): string[] =>
  Array.from(stderr.matchAll(/tensorboard: ([^:]+): /g), (match) => match[1]!).toSorted()

it('keeps what the event files keep, and every public name', async () => {
  const stderr = await expectSameAsTensorBoard(place, VENV_PYTHON, 'tensorboard', [0, 12])
  expect(warningsOf(stderr)).toEqual(['pr_curves', 'repeated step'])
})

const REAL_WRITERS = `import json, rankzero, tensorboardX, torch
from torch.utils.tensorboard import SummaryWriter
class StaysOnDevice(torch.Tensor):
    def cpu(self): raise AssertionError("copied to the host")
    numpy = cpu
writer = SummaryWriter()
writer.add_scalar("double", 0.1, 1)
writer.add_scalar("device", torch.tensor(0.5).as_subclass(StaysOnDevice), 1)
for _ in range(2):
    writer.add_graph(torch.nn.Linear(1, 1), torch.ones(1))
    writer.add_scalar("bad step", 1, "x")
writer.add_embedding(torch.ones(2, 2))
writer.add_hparams({"batch": 32, "amp": True}, {"best": 0.1}, None, "name", 7)
other = tensorboardX.SummaryWriter(comment="-eval")
with other.use_metadata(global_step=0):
    other.add_scalar("lm loss", 2)
other.add_scalars("by", {"a": 3}, 4)
other.export_scalars_to_json("scalars.json")
assert [each[1:] for (each,) in json.load(open("scalars.json")).values()] == [[4, 3]]
tensorboardX.SummaryWriter("dummy", write_to_disk=False).add_scalar("nothing", 1, 1)
assert rankzero.run.summary["best"] == 0.1
`

it('takes scalars and hyperparameters before they are encoded, and warns once of the rest', async () => {
  const command = ['run', '--take', 'tensorboard', '--', VENV_PYTHON, script(place, REAL_WRITERS)]
  const done = await place.run(command, { ...envOf(place), ...QUIET }, place.root)
  expect(done.code, done.stderr).toBe(0)
  const points = place.points().filter(({ metric }) => !/^(sys|torch)\//.test(metric))
  expect(points.map(({ metric, step, value }) => `${metric} ${step} ${value}`).toSorted()).toEqual([
    'device 1 0.5',
    'double 1 0.1',
    'eval/by/a 4 3',
    'eval/lm loss 0 2',
    'hparams/best 7 0.1',
  ])
  expect(place.status().params).toEqual({ batch: 32, amp: true })
  expect(warningsOf(done.stderr)).toEqual(['add_scalar', 'embedding', 'graph'])
})
