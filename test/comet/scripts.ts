/** Writes seeded scripts for comet_ml, which mix all that moves its step, epoch and context. */
import { Random } from '../sim/random.ts'

const PRELUDE = `import argparse
import comet_ml
import torch
from torch.utils.tensorboard import SummaryWriter

writer = SummaryWriter("events")

def backward(value):
    (torch.ones((), requires_grad=True) * value).backward()
`
const NAMES = ['loss', 'acc', 'lr', 'val/loss', 'epoch']
const CONTEXTS = ['e.train()', 'e.validate()', 'e.test()', 'e.context_manager("fold1")']

/** Each call has a value of its own, since rankzero uploads an unchanged file only once. */
function callsOf(random: Random): (() => string)[] {
  let value = 0
  let step = 0
  const next = (): number => ++value
  const name = (): string => JSON.stringify(random.pick(NAMES))
  /** It mostly grows, but also stays and starts again. */
  const someStep = (): number =>
    (step = random.pick([step, step + 1, step + 1, step + 7, random.between(0, 3)]))
  const someEpoch = (): number => random.pick([0, 1, 2, 2.5])
  const stepArgument = (): string => random.pick(['', `, step=${someStep()}`])
  const place = (): string => stepArgument() + random.pick(['', '', '', `, epoch=${someEpoch()}`])
  const metric = (): string => `e.log_metric(${name()}, ${next()}${place()})`
  const backward = (): string => `for _ in range(${random.between(1, 12)}): backward(${next()})`
  const nested = (): string => `{"a": ${next()}, "b": {"c": ${next()}, "d${next()}": {"e": 1}}, "f": {}}`
  return [
    metric,
    metric,
    metric,
    backward,
    backward,
    () => `e.log_metric(${name()}, [${next()}.5]${place()})`,
    () => `e.log_metric(${name()}, torch.tensor(${next()}.0), include_context=False)`,
    () => `e.log_metric("state", "number ${next()}"${place()})`,
    () => `e.log_metrics({${name()}: ${next()}, "top": {"k": ${next()}}}${place()})`,
    () => `e.log_metrics({${name()}: ${next()}}, prefix="p"${place()})`,
    () => `e.set_step(${someStep()})`,
    () => `e.set_epoch(${someEpoch()})`,
    () => `e.curr_step = ${random.pick([someStep(), 'None'])}`,
    () => `e.curr_epoch = ${random.pick([someEpoch(), 'None'])}`,
    () => `e.log_metric("place", "${next()}: %s, %s" % (e.curr_step, e.curr_epoch), step=e.curr_step)`,
    () => `e.log_epoch_end(${someEpoch()}${stepArgument()})`,
    () => `e.log_current_epoch(${next()})`,
    () => `e.log_parameter("whole", ${nested()}${stepArgument()})`,
    () => `e.log_parameters(${nested()}${random.pick(['', ', prefix="p"', ', prefix="q/"'])})`,
    () => `e.log_parameters({"flat": ${nested()}}, nested_support=False)`,
    () => `e.log_parameters({"args": argparse.Namespace(lr=${next()}), "sizes": [1, ${next()}]})`,
    () => `e.log_asset_data("${next()}", "data.txt"${place()})`,
    () => `e.log_text("${next()}"${stepArgument()})`,
    () => `e.log_curve("roc", [0, 1], [0, ${next()}]${stepArgument()})`,
    () => `e.log_confusion_matrix([0, 1], [1, 1], file_name="m${next()}.json"${place()})`,
    () => `e.log_histogram_3d([1, 2], name="h${next()}", step=${someStep()})`,
    () => `writer.add_scalar("board/a", ${next()}${random.pick(['', `, ${someStep()}`])})`,
    () => `writer.add_scalars("board", {"b": ${next()}, "c": ${next()}}, global_step=${someStep()})`,
  ]
}

/** One experiment for each seed, in the project `seed-N`. */
export function scriptOf(seeds: readonly number[], calls: number): string {
  const lines = [PRELUDE]
  for (const seed of seeds) {
    const random = new Random(seed, 0)
    const kinds = callsOf(random)
    lines.push(`e = comet_ml.Experiment(project_name="seed-${seed}", auto_output_logging=None)`)
    for (let count = 0; count < calls;) {
      const context = random.pick([null, ...CONTEXTS])
      if (context !== null) lines.push(`with ${context}:`)
      for (let left = random.between(1, 12); left > 0; left--, count++)
        lines.push((context === null ? '' : '    ') + random.pick(kinds)())
    }
    lines.push('e.end()')
  }
  return `${lines.join('\n')}\n`
}
