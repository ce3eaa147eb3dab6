/** The hooks of the Python client leave the program and the parent's journal intact. */
import { expect, it } from 'vitest'
import { leave } from './kit.ts'

const FORKS = {
  'an earlier fork handler': 'os.register_at_fork(after_in_child=in_child); fork = os.fork',
  'a fork from C': 'def fork():\n    pid = ctypes.PyDLL(None).fork()\n    pid or in_child()\n    return pid',
}
/** As on kernels that do not know MADV_WIPEONFORK. */
const WITHOUT_MADVISE = 'class Map(mmap.mmap):\n    def madvise(self, *_): raise OSError()\nmmap.mmap = Map'
const CASES = Object.keys(FORKS).flatMap((how) => ['1', '0'].flatMap((native) =>
  [true, false].map((wipes) => ({ how: how as keyof typeof FORKS, native, wipes }))))

it.each(CASES)('a child that logs after $how has its own journal (C $native, wipe $wipes)', (each) => {
  const { journals, stderr } = leave(`
import ctypes, mmap, os, sys, time
${each.wipes ? '' : WITHOUT_MADVISE}
def in_child():
    os.read(ready, 1)
    run.log({"loss": -1}, step=0)
    run.text("child")
${FORKS[each.how]}
import rankzero
run = rankzero.init()
# A fork from C cannot survive another thread that is waiting for the GIL. Diagnosis has one too.
run._lifecycle._stop.set(); run._lifecycle._thread.join()
assert len(sys._current_frames()) == 1
ready, go = os.pipe()
for step in range(3): run.log({"loss": step}, step=step)
pid = fork()
if pid == 0:
    run.end()
    os._exit(0)
for step in range(3, 6): run.log({"loss": step}, step=step)
os.write(go, b"x")
os.waitpid(pid, 0)
`, { RANKZERO_NATIVE: each.native, RANKZERO_DIAGNOSIS: 'no' })
  expect(stderr).toBe('')
  const [parent, child] = [false, true].map((shared) =>
    journals.find(({ origin }) => (origin.shared === true) === shared)!)
  expect(parent!.logged).toEqual([0, 1, 2, 3, 4, 5].map((step) => [step, [step]]))
  expect([parent!.texts, child!.texts, child!.logged]).toEqual([[], [{ line: 'child' }], [[0, [-1]]]])
})

it('patched functions can be pickled and inspected, also through references from before init()', () => {
  const { stdout, stderr } = leave(`
import inspect, pickle, sys, threading, rankzero
functions = lambda: [sys.exit, sys.excepthook, threading.excepthook, type(exit).__call__]
before = functions()
rankzero.init()
for old, new in zip(before, functions()):
    assert old is not new and old.__doc__ == new.__doc__ and pickle.loads(pickle.dumps(new)) is new
    assert b"rankzero" not in pickle.dumps(new)
assert pickle.loads(pickle.dumps([before[0], len, [1].count]))[:2] == [sys.exit, len]
print(sys.exit.__name__, inspect.signature(sys.exit))
`)
  expect(stdout, stderr).toBe('exit (status=None, /)\n')
})

it('SIGTERM during a fork is handled, also when a native thread receives it', () => {
  const { stdout, stderr } = leave(`
import ctypes, os, signal, time
libc = ctypes.CDLL(None)
def trainer():
    libc.pthread_create(ctypes.byref(ctypes.c_ulong()), None, libc.sleep, ctypes.c_void_p(100))
    os.register_at_fork(before=lambda: (os.kill(os.getpid(), signal.SIGTERM), time.sleep(10)))
    from rankzero._logger import sigterm
    sigterm.install(lambda: print("ended", flush=True))
    os.fork()
    os._exit(0)
pid = os.fork() or trainer()
print(os.WTERMSIG(os.waitpid(pid, 0)[1]))
`)
  expect(stdout, stderr).toBe('ended\n15\n')
})

it('faulthandler, registered by the program for SIGTERM, stays in the parent and in a forked child', () => {
  const { stdout, stderr } = leave(`
import faulthandler, os, signal
from rankzero._logger import sigterm
sigterm.install(lambda: None)
faulthandler.register(signal.SIGTERM, all_threads=False)
pid = os.fork()
if pid: os.waitpid(pid, 0)
signal.raise_signal(signal.SIGTERM)
print("alive")
`)
  expect([stdout, stderr.match(/most recent call first/g)?.length]).toEqual(['alive\nalive\n', 2])
})
