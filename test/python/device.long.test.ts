/**
 * Values that live on a device: real tensors on one that computes when the script says so (slow_device.py),
 * and JAX, which computes beside the script on any processor.
 */
import { afterEach, describe, expect, it } from 'vitest'
import { Kind, type Bodies } from '../../lib/record/index.ts'
import { Place } from '../scenario/harness.ts'
import { CLIENT, envOf, leave, script, VENV_PYTHON, type Outcome } from './kit.ts'

const PATHS = { PYTHONPATH: `${CLIENT}:${import.meta.dirname}` }
const START = 'import rankzero, slow_device as slow\nrun = rankzero.init()\n'
const train = (code: string): Outcome => leave(START + code, PATHS, VENV_PYTHON)

let place: Place | undefined
afterEach(() => {
  place?.dispose()
  place = undefined
})

describe('a tensor of a device', () => {
  it('is logged as it was at the call, and no call waits for more than the step before', () => {
    const { stdout, stderr, journals: [left] } = train(`
loss = slow.tensor(0.0)
for step in range(100):
    loss = slow.tensor(step / 4)
    run.log({"loss": loss, "lr": 0.5}, step=step)
    loss.zero_()
    assert slow.waits == step, (slow.waits, step)
run.log({"loss": slow.tensor(7), "n": slow.tensor(float("nan"))}, weight=2)
print(slow.stops)
slow.run()
`)
    expect([stdout, stderr]).toEqual(['0\n', ''])
    expect(left!.logged).toEqual([
      ...Array.from({ length: 100 }, (_, step) => [step, [step / 4, 0.5]]), [100, [7, NaN]],
    ])
    expect(left!.taken.findLast(({ kind }) => kind === Kind.values)).toMatchObject({ weight: 2 })
    expect(left!.end).toMatchObject({ exit: 0, logged: 202, refused: 0 })
  })

  it('holds up no other call of its step, and each metric keeps its order', () => {
    const { stdout, journals: [left] } = train(`
run.log({"loss": slow.tensor(1)}, step=5)
run.log({"lr": 0.5})
run.log({"acc": slow.tensor(2)})
run.text("no value of a metric")
print(slow.waits, run._journal.logged)
run.log({"loss": 3}, step=5)
print(slow.waits, run._journal.logged)
run.log({"loss": slow.tensor(4)})
run.log({"loss": 5})
run.log({"loss": slow.tensor(6)})
run.resume(step=3)
run.log({"loss": 7})
`)
    expect(stdout).toBe('0 1\n2 4\n')
    expect(left!.logged).toEqual([
      [5, [0.5]], [5, [1]], [5, [2]], [5, [3]], [6, [4]], [7, [5]], [8, [6]], [3, [7]],
    ])
    const kinds = left!.taken.map(({ kind }) => kind)
    expect(kinds.lastIndexOf(Kind.values)).toBeGreaterThan(kinds.indexOf(Kind.resume))
    expect(left!.logged.length - 1).toBe(
      kinds.slice(0, kinds.indexOf(Kind.resume)).filter((kind) => kind === Kind.values).length)
  })

  it('is in the summary, and among the best values', () => {
    const { stdout } = train(`
run.define("loss", best="min")
for value in (3, 1, 2): run.log({"loss": slow.tensor(value)})
summary = run.summary
print(summary["loss"], summary.best, slow.stops)
run.log({"loss": slow.tensor(0.5)})
print(summary.best, summary["loss"])
run.log({"loss": slow.tensor(0)}); run.define("loss", best="max")
print(run.summary.best)
`)
    expect(stdout).toBe("2.0 {'loss': 1.0} 0\n{'loss': 0.5} 0.5\n{}\n")
  })

  it('is written once it is there, without another call', () => {
    const { stdout } = train(`
import time
run.log({"loss": slow.tensor(1)})
before = run._journal.logged
slow.run()
until = time.monotonic() + 60
while run._journal.logged == 0 and time.monotonic() < until: time.sleep(0.01)
print(before, run._journal.logged, slow.stops, slow.waits, slow.others)
`)
    expect(stdout).toBe('0 1 0 0 0\n')
  })

  it('that fails is counted as refused and told once; what is known of the call is kept', () => {
    const { status, stderr, journals: [left] } = train(`
for step in range(3):
    run.log({"loss": slow.tensor(step), "lr": 0.5}, step=step)
    if step == 0: slow.run()
    slow.broken = RuntimeError("CUDA error: an illegal memory access was encountered") if step else None
run.log({"lr": 0.25}, step=3)
`)
    expect(status).toBe(0)
    expect(left!.logged).toEqual([[0, [0, 0.5]], [1, [0.5]], [2, [0.5]], [3, [0.25]]])
    expect(left!.refused).toEqual({ device: 2 })
    expect(left!.end).toMatchObject({ exit: 0, logged: 5, refused: 2 })
    expect(stderr.match(/the device failed before the value was computed/g)).toHaveLength(1)
  })

  it('that hangs does not keep the process: its values are lost, and counted', () => {
    const { status, journals: [left] } = leave(`${START}
run.log({"loss": slow.tensor(1), "lr": 0.5}, step=0)
slow.hangs = True
`, { ...PATHS, RANKZERO_EXIT_TIMEOUT: '0.2' }, VENV_PYTHON)
    expect(status).toBe(0)
    expect(left!.logged).toEqual([[0, [0.5]]])
    const lost = left!.taken.filter(({ kind }) => kind === Kind.lost).map(({ body }) => body)
    expect(lost).toEqual([{ points: { loss: 1 }, cause: 'device' } satisfies Bodies['lost']])
    expect(left!.end).toMatchObject({ exit: 0, logged: 2 })
  })

  it.each([
    ['in a ring', {}], ['in files', { RANKZERO_SHM_DIR: '/proc/nowhere' }],
  ])('killed on its way, it counts as lost: %s', (_, env) => {
    const { signal, journals: [left] } = leave(`${START}
import os
for step in range(5):
    run.log({"loss": slow.tensor(step), "lr": 0.5}, step=step)
    run.log({"acc": slow.tensor(step)}, step=step)
    run.log({"n": step}, step=step)
os.kill(os.getpid(), 9)
`, { ...PATHS, ...env }, VENV_PYTHON)
    expect(signal).toBe('SIGKILL')
    expect(left!.logged).toHaveLength(4 * 3 + 1)
    expect(left!.counters).toMatchObject({ logged: 20, lost: 3, underway: 3 })
  })

  it('a fork leaves it to the parent, and a signal handler in the wait changes nothing', () => {
    const { status, stdout, journals } = train(`
import os, signal
run.log({"loss": slow.tensor(1)}, step=0)
child = os.fork()
if child == 0:
    run.log({"child": 1}, step=0)
    rankzero.end()
    os._exit(0)
print(os.waitpid(child, 0)[1], flush=True)

class Stop(Exception): pass
def stop(*_):
    run.log({"signal": 1}, step=0)
    raise Stop
signal.signal(signal.SIGALRM, stop)
slow.on_wait = lambda: os.kill(os.getpid(), signal.SIGALRM)
try: run.log({"loss": 2}, step=1)
except Stop: print("stopped")
run.log({"loss": 3}, step=2)
`)
    expect([status, stdout]).toEqual([0, '0\nstopped\n'])
    const logged = journals.map(({ logged }) => logged)
    expect(logged).toContainEqual([[0, [1]]])
    expect(logged).toContainEqual([[0, [1]], [0, [1]], [2, [3]]])
  })

  it('inside a replicated DTensor, as the gradient norm of FSDP2 is: logged without a stop', () => {
    const { stdout, stderr, journals: [left] } = leave(`
import time, rankzero, slow_device as slow, torch
from torch.distributed.tensor import Replicate
class Replicated:  # The slow device has no process group, which a real DTensor needs.
    placements = (Replicate(),)
    def __init__(self, local): self.to_local, self.device = lambda: local, local.device
torch.nn.utils.clip_grad_norm_ = lambda: Replicated(slow.tensor(7))
optimizer = torch.optim.SGD([torch.nn.Parameter(torch.zeros(1))], lr=0.1)
run = rankzero.init()
while run._lifecycle.autolog is None: time.sleep(0.01)
for step in range(2):
    norm = torch.nn.utils.clip_grad_norm_()
    optimizer.step()
run.log({"norm": norm})
print(slow.stops)
slow.run()
`, PATHS, VENV_PYTHON)
    expect([stdout, stderr]).toEqual(['0\n', ''])
    expect(left!.logged.flatMap(([, values]) => values).filter((value) => value === 7)).toHaveLength(3)
  })

  it('a learning rate and the norm of gradients: told without a stop, and not in a CUDA graph', () => {
    const { stdout, stderr, journals: [left] } = leave(`
import slow_device as slow, torch
torch.nn.utils.clip_grad_norm_ = lambda step: slow.tensor(step)
weights = [torch.nn.Parameter(torch.zeros(1))]
weights[0].grad = torch.ones(1)
optimizer = torch.optim.SGD(weights, lr=0.1)
import rankzero, time
run = rankzero.init()
while run._lifecycle.autolog is None: time.sleep(0.01)
optimizer.param_groups[0]["lr"] = rate = slow.tensor(0.5)
for step in range(4):
    torch.nn.utils.clip_grad_norm_(step)
    weights[0].grad = None
    slow.captures = step == 2
    optimizer.step()
    slow.captures = False
    rate.zero_()
    run.log({"loss": slow.tensor(step)}, step=step)
print(slow.stops)
slow.run()
`, PATHS, VENV_PYTHON)
    expect([stdout, stderr]).toEqual(['0\n', ''])
    const names = new Map(left!.taken.filter(({ kind }) => kind === Kind.layout)
      .map(({ body }) => [(body as Bodies['layout']).id, (body as Bodies['layout']).names]))
    const points = left!.taken.filter(({ kind }) => kind === Kind.values)
      .flatMap(({ layout, step, values }) => names.get(layout!)!.map((name, at) => [name, step, values![at]]))
    expect(points.filter(([name]) => name === 'torch/grad_norm').map(([, step, value]) => [step, value]))
      .toEqual([[0, 0], [1, 1], [3, 3]])
    expect(points.filter(([name]) => name === 'torch/lr')).toHaveLength(3)
    expect(points.filter(([name]) => name === 'torch/step_ms')).toHaveLength(3)
  })

  it.each([
    ['another call of the step', 'optimizer.step(); run.log({"n": 3}, step=3)'],
    ['a rollback', 'run.load_state_dict(state)'],
  ])('an automatic metric that has arrived does not make %s wait for the loss', (_, call) => {
    const { stdout, stderr, journals: [left] } = leave(`
import time, rankzero, slow_device as slow, torch
torch.nn.utils.clip_grad_norm_ = lambda: slow.tensor(7)
optimizer = torch.optim.SGD([torch.nn.Parameter(torch.zeros(1))], lr=0.1)
run = rankzero.init()
while run._lifecycle.autolog is None: time.sleep(0.01)
for step in range(3):
    torch.nn.utils.clip_grad_norm_()
    optimizer.step()
    run.log({"n": step}, step=step)
slow.run()
run.log({"loss": slow.tensor(1)}, step=3)
time.sleep(0.002)  # A rollback waits for the values of the state's own millisecond.
state = run.state_dict()
${call}
print(slow.waits, slow.stops)
slow.run()
`, PATHS, VENV_PYTHON)
    expect([stdout, stderr]).toEqual(['0 0\n', ''])
    expect(left!.logged.filter(([, values]) => values.includes(7))).toHaveLength(3)
    expect(left!.logged).toContainEqual([3, [1]])
  })
})

it('killed on its way: the audit counts it as lost, and says why', async () => {
  place = new Place()
  const path = script(place, `${START}
import os
for step in range(10): run.log({"loss": slow.tensor(step), "lr": slow.tensor(1)}, step=step)
os.kill(os.getpid(), 9)
`)
  await place.run(['run', '--nproc', '1', '--', VENV_PYTHON, path], { ...envOf(place), ...PATHS })
  expect(place.points()).toHaveLength(18)
  const books = place.audit()
  expect(books).toMatchObject({ balanced: true, complete: true, problems: [] })
  const worker = { rank: 0, logged: 20, admitted: 18, lost: 2, underway: 2, pending: 0 }
  expect(books.ranks).toContainEqual(expect.objectContaining(worker))
  const { stdout } = await place.run(['audit'])
  expect(stdout).toContain('rank 0, attempt 1: 2 lost points were still being copied from a device when')
}, 240_000)

it('JAX: values that are not computed yet, of buffers that the next step is given', () => {
  const { stdout, stderr, journals: [left] } = leave(`
import rankzero
run = rankzero.init()
import jax, jax.numpy as jnp
from functools import partial
@partial(jax.jit, donate_argnums=0)
def train(state, x):
    y = x @ x
    return {"count": state["count"] + 1, "loss": (y * 0).sum() + state["count"] / 4}
x = jnp.ones((1000, 1000))
state = {"count": jnp.float32(0), "loss": jnp.float32(0)}
late = 0
for step in range(20):
    state = train(state, x)
    run.log(state, step=step)
    late += len(run._pending.calls)
print(late > 0)
@jax.jit
def traced(x):
    run.log({"traced": x}, step=0)
    return x
traced(1.0)
`, {}, VENV_PYTHON)
  expect(stdout, stderr).toBe('True\n')
  expect(left!.logged).toEqual(Array.from({ length: 20 }, (_, step) => [step, [step + 1, step / 4]]))
  expect(left!.refused).toEqual({ object: 1 })
  expect(left!.end).toMatchObject({ exit: 0, logged: 40, refused: 1 })
})

it('torch.compile traces neither the optimizer hook nor log(), and the values are logged', () => {
  const { journals, stderr, stdout, status } = leave(`
import time, torch, rankzero
from torch._dynamo.convert_frame import output_codes
from torch._dynamo.utils import counters, orig_code_map
run = rankzero.init()
while run._lifecycle.autolog is None: time.sleep(0.05)
weight = torch.nn.Parameter(torch.ones(2))
optimizer = torch.optim.SGD([weight], lr=0.5)
compiled_step = torch.compile(optimizer.step, backend="eager")
@torch.compile(backend="eager")
def forward():
    loss = weight.sum()
    run.log({"loss": loss})
    return loss * 2
for _ in range(4):
    forward().backward()
    compiled_step()
compiled = [orig_code_map[code()].co_filename for code in output_codes.seen if code()]
print(len(compiled) > 0, [name for name in compiled if rankzero.__path__[0] in name])
print([why for why in counters["graph_break"] if "perf_counter" in why or "lock" in why.lower().split()])
`, { OMP_NUM_THREADS: '1' }, VENV_PYTHON)
  expect([status, stdout], stderr).toEqual([0, 'True []\n[]\n'])
  expect(journals[0]!.end).toMatchObject({ logged: 4, refused: 0 })
})
