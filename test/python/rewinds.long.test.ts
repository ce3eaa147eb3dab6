/** Automatic rewinds in the framework integrations, with the real libraries. A wrong one hides valid rows. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Place } from '../scenario/harness.ts'
import { envOf, script, VENV_PYTHON } from './kit.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

/** `launch()` stands for a new job of the run, and saves importing the libraries again. */
const PRELUDE = `import rankzero, torch
def launch():
    return rankzero.init(key='k', resume='allow')
`

async function train(code: string, ...options: string[]): Promise<void> {
  const env = { ...envOf(place), RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1' }
  const done = await place.run(['run', ...options, '--', VENV_PYTHON, script(place, PRELUDE + code)], env)
  expect(done.code, done.stderr).toBe(0)
  expect(place.runs(), done.stderr).toHaveLength(1)
}

const curve = (metric: string): string =>
  place
    .rows('latest', '--metric', metric)
    .map(({ step, value }) => `${step}:${value}`)
    .join(' ')
const rewinds = (): unknown[] | undefined => place.status().rewinds?.map(({ step }) => step)

it('Lightning rewinds to the restored step in the first fit, and not for tests or later fits', async () => {
  await train(`import lightning
from rankzero.lightning import RankzeroLogger
class Model(lightning.LightningModule):
    def __init__(self, job):
        super().__init__()
        self.job, self.layer = job, torch.nn.Linear(1, 1)
    def on_train_start(self): self.logger.log_metrics({'baseline': 1}, step=0)
    def training_step(self, batch, _):
        self.log('job', self.job)
        return self.layer(batch).sum()
    def test_step(self, *_): self.log('test', 1)
    def configure_optimizers(self): return torch.optim.SGD(self.parameters(), 0.1)
data = torch.utils.data.DataLoader(torch.ones(2, 1))
def trainer(epochs):
    saver = lightning.pytorch.callbacks.ModelCheckpoint('saved', '{step}', save_top_k=-1)
    return lightning.Trainer(logger=RankzeroLogger(), max_epochs=epochs, log_every_n_steps=1, callbacks=saver)
with launch(): trainer(4).fit(Model(1), data)
with launch(): trainer(4).test(Model(0), data, ckpt_path='saved/step=2.ckpt')
with launch():
    trainer(3).fit(Model(2), data, ckpt_path='saved/step=4.ckpt')
    trainer(2).fit(Model(3), data, ckpt_path='saved/step=2.ckpt')`)
  expect(rewinds()).toEqual([4])
  expect(curve('job')).toBe('0:1 1:1 2:3 3:3 4:2 5:2')
})

it('Transformers rewinds to the restored step, and not for evaluation or a finished stage', async () => {
  await train(`from transformers import Trainer, TrainingArguments
from rankzero.transformers import RankzeroCallback
class Model(torch.nn.Linear):
    def forward(self, x, labels): return {'loss': super().forward(x).sum()}
data = [{'x': torch.ones(1), 'labels': 0}] * 2
def trainer(epochs):
    args = TrainingArguments('saved', num_train_epochs=epochs, per_device_train_batch_size=1, logging_steps=1,
                             save_strategy='epoch', report_to=[], use_cpu=True)
    return Trainer(Model(1, 1), args, train_dataset=data, callbacks=[RankzeroCallback()])
with launch(): trainer(4).train()
with launch(): trainer(4).evaluate(data)
with launch():
    trainer(1).train('saved/checkpoint-2')
    trainer(3).train('saved/checkpoint-4')`)
  expect(rewinds()).toEqual([5])
  expect(place.rows('latest', '--metric', 'train/loss').map(({ step }) => step)).toEqual([1, 2, 3, 4, 5, 6])
})

it("rewinds to the purge_step of torch's SummaryWriter, within the writer's directory", async () => {
  await train(`from torch.utils.tensorboard import SummaryWriter
from rankzero.tensorboard import follow
follow()
def write(job, steps, val_steps):
    train = SummaryWriter('train', purge_step=steps[0])
    with train, SummaryWriter('val', purge_step=val_steps[0]) as val:
        for at, step in enumerate(steps):
            train.add_scalar('job', job, step)
            if at < len(val_steps): val.add_scalar('job', job, val_steps[at])
with launch(): write(1, range(6), range(4))
with launch(): write(2, [3], [1])`)
  expect(rewinds()).toEqual([3, 1])
  expect([curve('job'), curve('val/job')]).toEqual(['0:1 1:1 2:1 3:2', '0:1 1:2'])
})

it('continues the steps of autolog after a resume, and follows a rewind', async () => {
  await train(`import time
def steps(run, rate, count):
    optimizer = torch.optim.SGD([torch.ones(1, requires_grad=True)], rate)
    while run._lifecycle.autolog is None: time.sleep(0.01)
    for _ in range(count):
        optimizer.step()
        run.log({'loss': 1})
with launch() as run: steps(run, 1, 3)
with launch() as run: steps(run, 2, 4)
with launch() as run:
    run.resume(5)
    steps(run, 3, 2)`)
  expect(curve('torch/lr')).toBe('0:1 1:1 2:1 3:2 4:2 5:3 6:3')
})
