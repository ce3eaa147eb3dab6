/** The TensorBoard stand-in, in a Python without packages, and the names of several writers' values. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

let place: Place
beforeEach(() => {
  place = new WheelPlace()
})
afterEach(() => place.dispose())

const SCRIPT = `import os, pickle, sys
sys.path[:] = [path for path in sys.path if not path.endswith("-packages")]
from tensorboardX import SummaryWriter
from tensorboardX.summary import hparams
rank = os.environ["RANK"]
first = SummaryWriter("rank%s/fold0/tb" % rank)
assert os.path.isdir(first.log_dir)
for fold in (1, 2):
    SummaryWriter("rank%s/fold%d/tb" % (rank, fold)).add_scalar("loss", fold, 0)
first.add_scalar("val/loss", 3, 0)
val = pickle.loads(pickle.dumps(SummaryWriter("rank%s/val" % rank)))
val.add_scalar("loss", 4, 0)
for value in (5, 6):
    SummaryWriter(first.log_dir + "/").add_scalar("stepless", value)
for _ in range(2):
    first.add_scalar("epoch", 7, 0)
for writer, rate in ((first, 1), (first, 1), (first, 2), (val, 3)):
    for summary in hparams({"rate": rate}, {}):
        writer._get_file_writer().add_summary(summary)
`

it('keeps writers apart, and merges ranks that have their own directories', async () => {
  const command = ['run', '--take', 'tensorboard', '--nproc', '2', '--', PYTHON, script(place, SCRIPT)]
  const done = await place.run(command, envOf(place), place.root)
  expect(done.code, done.stderr).toBe(0)
  for (const rank of [0, 1]) {
    const points = place.points().filter((point) => point.rank === rank && !point.metric.startsWith('sys/'))
    expect(points.map(({ metric, step, value }) => `${metric} ${step} ${value}`).toSorted()).toEqual([
      'epoch 0 7',
      'epoch 0 7',
      'fold1/tb/loss 0 1',
      'fold2/tb/loss 0 2',
      'stepless 0 5',
      'stepless 1 6',
      'val/loss (2) 0 4',
      'val/loss 0 3',
    ])
  }
  expect(place.status().params).toEqual([
    { key: 'hparams2/rate', value: 2 },
    { key: 'rate', value: 1 },
    { key: 'val/rate', value: 3 },
  ])
  expect(done.stderr.match(/tensorboard: [^:]+/g)).toEqual(['tensorboard: val/loss', 'tensorboard: val/loss'])
})

const PURGES = `from rankzero._compat.tensorboard.log import Log
def reopen(directory, step):
    # As under tensorboard+, the writer has not joined the run when it purges.
    Log(directory).purge(step)
train = Log("train")
for step in (0, 100): train.scalar("loss", 1, step)
for step in (0, 2, 4): train.scalar("epoch", 1, step)
reopen("train", 3)
val = Log("val")
for step in (0, 8): val.scalar("acc", 1, step)
for _ in range(2): train.scalar("stepless", 1, None)
for _ in range(2): train.histogram("weights", [1], None)
reopen("val", 7)
val.scalar("acc", 1, 9)
train.scalar("stepless", 1, None)
val.scalar("acc", 1, 9)
train.histogram("weights", [1], None)
`

it('purges every tag of a reopened directory at once, and no step of another directory', async () => {
  const done = await place.run(['run', '--', PYTHON, script(place, PURGES)], envOf(place), place.root)
  expect(done.code, done.stderr).toBe(0)
  const stepsOf = (metric: string): number[] =>
    place.rows('latest', '--metric', metric).map(({ step }) => step)
  expect(['loss', 'epoch', 'stepless'].map(stepsOf)).toEqual([[0], [0, 2], [8, 9, 10]])
  const histograms = await place.run(['export', 'latest', '--histograms'])
  expect(histograms.stdout.match(/"step":\d+/g)).toEqual(['"step":9', '"step":10', '"step":11'])
})
