/** Forks, pools, scripts: a child logs for its parent's rank or its own; who only imports, opens nothing. */
import { describe, expect, it } from 'vitest'
import { itInEachPython, leave, VENV_PYTHON } from './kit.ts'

const START = `
import multiprocessing as mp, os, sys, time, rankzero
run = rankzero.init()
log = run.log
run.log({"x": 0}, step=0)
`
/** Each process of these tests imports torch: seconds of CPU. */
const TORCH_MS = 200_000
const PARENT = [[0, [0]], [1, [1]]]

describe('children with the rank of their parent', () => {
  itInEachPython('a fork logs into the run that it finds open', (program) => {
    const quiet = 'import warnings; warnings.simplefilter("ignore")'
    const { journals, stdout, stderr, status } = leave(`${quiet}${START}
sys.stdout.flush()
pid = os.fork()
if pid == 0:
    log({"x": 6}, step=6)
    run.log({"x": 7}, step=7); run.text("yes"); run.params({"a": 1}); run.define("x"); run.resume(step=1)
    again = rankzero.init()
    again.log({"x": 8}, step=8); again.end(); run.end()
    print(type(run).__name__, type(again).__name__, run.id)
    sys.exit(3)
os.waitpid(pid, 0)
run.log({"x": 1}, step=1)
from rankzero._base.process import content_of
print(content_of("/proc/locks").count("POSIX") > 0)
`, {}, program)
    expect([status, stderr]).toEqual([0, ''])
    expect(stdout).toBe('WorkerRun ChildRun None\nTrue\n')
    const [parent, child] = journals
    expect(journals).toHaveLength(2)
    expect(parent!.logged).toEqual(PARENT)
    expect(parent!.end).toMatchObject({ exit: 0, logged: 2, refused: 0 })
    expect(child!.origin).toMatchObject({
      rank: 0, worldSize: 1, shared: true, parent: parent!.origin.instance, meeting: parent!.origin.meeting,
      dir: parent!.origin.dir,
    })
    expect(child!.logged).toEqual([6, 7, 8].map((step) => [step, [step]]))
    expect(child!.texts).toEqual([{ line: 'yes' }])
    expect(child!.end).toMatchObject({ logged: 3, refused: 0 })
  })

  it('who forks, spawns or imports the program again, and logs nothing, opens nothing', () => {
    const { journals, status, stderr } = leave(`
import multiprocessing as mp, os, rankzero
run = rankzero.init(name="again" + str(os.getpid()), config={"a": 1})
if __name__ == "__main__":
    run.log({"x": 0}, step=0)
    for method in ("fork", "spawn", "forkserver"):
        with mp.get_context(method).Pool(2) as pool: assert pool.map(abs, [-1, 2]) == [1, 2]
    run.log({"x": 1}, step=1)
`)
    expect([status, stderr]).toEqual([0, ''])
    expect(journals.map(({ logged }) => logged)).toEqual([PARENT])
  })

  it('the lock of the parent stays held while children come and go', () => {
    const { stdout } = leave(`${START}
import fcntl, struct
lock = run._journal.path[:-4] + ".lock"
def holder():
    """Asked by another process: closing the file here would free the lock."""
    code = ("import fcntl, struct, sys; f = open(sys.argv[1]);"
            "print(struct.unpack('hhqqi4x', fcntl.fcntl(f, fcntl.F_GETLK, struct.pack('hhqqi4x', "
            "fcntl.F_WRLCK, 0, 0, 0, 0)))[4])")
    import subprocess
    return int(subprocess.check_output([sys.executable, "-c", code, lock]))
assert holder() == os.getpid()
for _ in range(3):
    if os.fork() == 0: os._exit(0)
    os.wait()
assert holder() == os.getpid()
with mp.get_context("fork").Pool(2) as pool: pool.map(abs, [1, 2])
assert holder() == os.getpid()
run.end()
print(holder() if os.path.exists(lock) else 0)
`)
    expect(stdout).toBe('0\n')
  })

  it.each(['fork', 'spawn', 'forkserver'])('a pool (%s): no hang, no double end, no lost point', (method) => {
    const { journals, status, stderr } = leave(`
import multiprocessing as mp, rankzero
def work(i):
    run = rankzero.init()
    run.log({"x": 100 + i}, step=100 + i)
if __name__ == "__main__":
    run = rankzero.init()
    run.log({"x": 0}, step=0)
    with mp.get_context("${method}").Pool(3) as pool:
        pool.map(work, range(30))
        pool.close(); pool.join()
    run.log({"x": 1}, step=1)
`)
    expect([status, stderr]).toEqual([0, ''])
    const [parent, ...children] = journals
    expect(parent!.logged).toEqual(PARENT)
    expect(parent!.end).toMatchObject({ exit: 0, logged: 2 })
    expect(children.length).toBeLessThanOrEqual(3)
    expect(new Set(children.map(({ origin }) => origin.parent))).toEqual(new Set([parent!.origin.instance]))
    const steps = children.flatMap(({ logged }) => logged.map(([step]) => step))
    expect(steps.sort((a, b) => a - b)).toEqual(Array.from({ length: 30 }, (_, i) => 100 + i))
    for (const { end, logged } of children) expect(end).toMatchObject({ exit: 0, logged: logged.length })
  })

  it('a forkserver that was started before init(): its children belong to the run all the same', () => {
    const { journals, status, stderr } = leave(`
import multiprocessing as mp, rankzero
def work(i): rankzero.init().log({"x": i}, step=i)
if __name__ == "__main__":
    context = mp.get_context("forkserver")
    first = context.Process(target=abs, args=(1,)); first.start(); first.join()
    run = rankzero.init(project="p")
    run.log({"x": 0}, step=0)
    run.log({"x": 1}, step=1)
    child = context.Process(target=work, args=(7,)); child.start(); child.join()
`)
    expect([status, stderr]).toEqual([0, ''])
    expect(journals.map(({ logged }) => logged)).toEqual([PARENT, [[7, [7]]]])
    expect(journals[1]!.origin.parent).toBe(journals[0]!.origin.instance)
  })

  it.each(['fork', 'spawn', 'forkserver'])('children follow the current run (%s)', (method) => {
    const { journals, status, stderr } = leave(`
import multiprocessing as mp, rankzero
def plain(value): rankzero.log({"x": value}, step=value)
def opening(value): rankzero.init().log({"x": value}, step=value)
def wait(child): child.start(); child.join()
if __name__ == "__main__":
    mp.set_start_method("${method}")
    for seed in (10, 20):
        early = mp.Process(target=opening, args=(seed + 1,))
        with rankzero.init(name=str(seed)) as run:
            run.log({"x": seed}, step=seed)
            wait(early)
            wait(mp.Process(target=opening, args=(seed + 2,)))
            wait(mp.Process(target=plain, args=(seed + 3,)))
    wait(mp.Process(target=opening, args=(30,)))
`)
    expect([status, stderr]).toEqual([0, ''])
    const runs = Map.groupBy(journals, ({ origin }) => origin.parent || origin.instance)
    const steps = [...runs.values()].map((run) => run.map(({ logged }) => logged[0]?.[0]))
    expect(steps).toEqual([[10, 11, 12, 13], [20, 21, 22, 23], [30]])
  })

  it.each(['fork', 'spawn', 'forkserver'])('only workers move on to the next run (%s)', (method) => {
    const { journals, status, stderr } = leave(`
import multiprocessing as mp, rankzero
from concurrent.futures import ProcessPoolExecutor
def plain(value): rankzero.log({"x": value}, step=value)
def opening(value): rankzero.init().log({"x": value}, step=value)
def passed(run, value): run.log({"x": value}, step=value)
def evaluate(go): go.wait(); plain(19)
if __name__ == "__main__":
    mp.set_start_method("${method}")
    go, pools = mp.Event(), []
    slow = mp.Process(target=evaluate, args=(go,))
    for seed in (10, 20, 30):
        with rankzero.init(name=str(seed)) as run:
            plain(seed)
            if not pools: pools = [mp.Pool(1), mp.Pool(1), ProcessPoolExecutor(1)]; slow.start()
            pools[0].apply(plain, (seed + 1,))
            pools[1].apply(passed, (run, seed + 2))
            pools[2].submit(opening, seed + 3).result()
    go.set(); slow.join(); pools[2].shutdown()
    for pool in pools[:2]: pool.close(); pool.join()
`)
    expect([status, stderr]).toEqual([0, ''])
    const runs = Map.groupBy(journals, ({ origin }) => origin.meeting)
    const steps = [...runs.values()].map((run) =>
      run.flatMap(({ logged }) => logged.map(([step]) => step)).sort())
    expect(steps).toEqual([[10, 11, 12, 13, 19], [20, 21, 22, 23], [30, 31, 32, 33]])
  })

  it('a child with a rank of its own does not log for its parent without init()', () => {
    const { journals, stderr } = leave(`${START}
import subprocess
rank = {**os.environ, "RANK": "1", "WORLD_SIZE": "2", "LOCAL_RANK": "1"}
subprocess.run([sys.executable, "-c", "import rankzero; rankzero.log({'x': 5})"], env=rank)
`)
    expect(stderr).toContain('log() was called with no active run')
    expect(journals).toHaveLength(1)
  })

  it('a script that the trainer starts: of the run, or of its own when it names another', () => {
    const { journals, status, stderr } = leave(`
import subprocess, sys, rankzero
EVAL = "import rankzero, sys; run = rankzero.init(**eval(sys.argv[1])); run.log({'x': 5}, step=5)"
run = rankzero.init(project="p", name="train")
run.log({"x": 0}, step=0)
for named in ({}, {"project": "p"}, {"name": "eval"}):
    subprocess.run([sys.executable, "-c", EVAL, repr(named)], check=True)
run.log({"x": 1}, step=1)
`)
    expect(status).toBe(0)
    expect(stderr).toBe('rankzero: rank 0: this process specifies a different run than its parent '
      + 'process, so it logs to a separate run.\n')
    expect(journals.map(({ logged }) => logged)).toEqual([PARENT, ...Array(3).fill([[5, [5]]])])
    const meetings = journals.map(({ origin }) => origin.meeting)
    expect([meetings[1], meetings[2]]).toEqual([meetings[0], meetings[0]])
    expect(meetings[3]).not.toBe(meetings[0])
    // The agent that serves the trainer finds it.
    expect(journals[3]!.origin.job).toBe(meetings[0])
  })

  it('a fork from a handler in the middle of log(), and from another thread', () => {
    const { journals, status } = leave(`import signal, threading${START}
children = []
left, forking = 20, False
def handler(*_):
    # The next signal may come during the fork, in a callback where Python would ignore the SystemExit.
    global left, forking
    if left == 0 or forking: return
    forking = True
    left -= 1
    pid = os.fork()
    if pid == 0:
        signal.setitimer(signal.ITIMER_REAL, 0)
        run.log({"x": 99}, step=99)
        raise SystemExit(0)
    children.append(pid)
    forking = False
signal.signal(signal.SIGALRM, handler)
signal.setitimer(signal.ITIMER_REAL, 0.001, 0.002)
step = 1
while len(children) < 20:
    run.log({"x": step}, step=step); step += 1
signal.setitimer(signal.ITIMER_REAL, 0)
done = [False]
def busy():
    n = 0
    while not done[0]: run.log({"y": n}, step=n); n += 1
thread = threading.Thread(target=busy); thread.start()
for _ in range(20):
    pid = os.fork()
    if pid == 0:
        run.log({"x": 99}, step=99); run.end(); os._exit(0)
    children.append(pid)
done[0] = True; thread.join()
assert all(os.waitpid(pid, 0)[1] == 0 for pid in children)
`)
    expect(status).toBe(0)
    expect(journals).toHaveLength(41)
    for (const { origin, end, logged } of journals) {
      expect(end).toMatchObject({ exit: 0, logged: logged.length, refused: 0 })
      expect(logged.some(([step, [value]]) => step !== value)).toBe(false)
      if (origin.shared) expect(logged).toEqual([[99, [99]]])
    }
  })
})

describe('children with a rank of their own', () => {
  it.each(['fork', 'spawn'])('multiprocessing (%s): each is a worker, with its own end', (method) => {
    const { journals, status } = leave(`
import multiprocessing as mp, os, sys, rankzero
def train(rank):
    run = rankzero.init(rank=rank, world_size=4)
    run.log({"x": rank}, step=rank)
    if rank == 1: raise ValueError("rank 1 broke")
    if rank == 2: sys.exit(5)
    if rank == 3: os._exit(6)
if __name__ == "__main__":
    children = [mp.get_context("${method}").Process(target=train, args=(rank,)) for rank in range(4)]
    [c.start() for c in children]; [c.join() for c in children]
    print([c.exitcode for c in children])
`)
    expect(status).toBe(0)
    expect(journals.map(({ origin, logged }) => [origin.rank, logged])).toEqual(
      [0, 1, 2, 3].map((rank) => [rank, [[rank, [rank]]]]))
    expect(new Set(journals.map(({ origin }) => origin.meeting)).size).toBe(1)
    expect(journals.map(({ end }) => end && [end.exit, end.error])).toEqual([
      [0, undefined], [1, { type: 'ValueError', message: 'rank 1 broke' }], [5, undefined], null,
    ])
  })

  it.each(['fork', 'forkserver', 'spawn'])('torch.multiprocessing, and loader workers (%s)', (method) => {
    const { journals, status, stderr } = leave(`
import warnings; warnings.simplefilter("ignore")
import rankzero, torch, torch.multiprocessing as mp
from torch.utils.data import DataLoader, Dataset
class Data(Dataset):
    def __init__(self, run): self.run = run
    def __len__(self): return 16
    def __getitem__(self, i):
        self.run.log({"read": i}, step=i)
        return torch.tensor(float(i))
def train(rank):
    run = rankzero.init(rank=rank + 1, world_size=2)
    loader = DataLoader(Data(run), batch_size=2, num_workers=4, multiprocessing_context="${method}")
    for step, batch in enumerate(loader):
        run.log({"sum": batch.sum()}, step=step)
if __name__ == "__main__":
    mp.spawn(train, nprocs=1)
`, {}, VENV_PYTHON)
    expect([status, stderr]).toEqual([0, ''])
    const sums = Array.from({ length: 8 }, (_, step) => [step, [4 * step + 1]])
    const [trainer, ...loaders] = journals
    expect([trainer!.origin.rank, trainer!.logged, trainer!.end, trainer!.isExitAssumed])
      .toEqual([1, sums, { exit: 0, logged: 8, refused: 0 }, true])
    expect(loaders.map(({ origin }) => [origin.rank, origin.parent, origin.shared]))
      .toEqual(Array(4).fill([1, trainer!.origin.instance, true]))
    const read = loaders.flatMap(({ logged }) => logged.map(([step]) => step)).sort((a, b) => a - b)
    expect(read).toEqual(Array.from({ length: 16 }, (_, i) => i))
  }, TORCH_MS)

  it('torch.multiprocessing.spawn without a rank in any variable: torch.distributed is asked', () => {
    const { journals, status, stderr } = leave(`
import warnings; warnings.simplefilter("ignore")
import os, socket, torch.distributed as dist, torch.multiprocessing as mp, rankzero
def train(rank, port):
    dist.init_process_group("gloo", init_method="tcp://127.0.0.1:%d" % port, rank=rank, world_size=2)
    run = rankzero.init()
    run.log({"x": rank}, step=rank)
    run.end(); dist.destroy_process_group()
if __name__ == "__main__":
    with socket.socket() as free: free.bind(("127.0.0.1", 0)); port = free.getsockname()[1]
    mp.spawn(train, args=(port,), nprocs=2)
`, {}, VENV_PYTHON)
    expect([status, stderr]).toEqual([0, ''])
    expect(journals.map(({ origin, logged }) => [origin.rank, origin.worldSize, logged]))
      .toEqual([[0, 2, [[0, [0]]]], [1, 2, [[1, [1]]]]])
    expect(new Set(journals.map(({ origin }) => origin.meeting)).size).toBe(1)
  }, TORCH_MS)

  it('a failed child of torch.multiprocessing.spawn tells the exception itself', () => {
    const { journals, status } = leave(`
import rankzero, torch.multiprocessing as mp
def train(rank):
    run = rankzero.init(rank=rank, world_size=1)
    raise ArithmeticError("nan loss")
if __name__ == "__main__":
    mp.spawn(train, nprocs=1)
`, {}, VENV_PYTHON)
    expect(status).toBe(1)
    const error = { type: 'ArithmeticError', message: 'nan loss' }
    expect(journals[0]!.end).toMatchObject({ exit: 1, error })
  }, TORCH_MS)
})
