/** The process that Python keeps between reads. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Place, until } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

const place = new Place()
const START = `
import os, signal, time, warnings, rankzero
from rankzero._reader.process import _idle
def losses(): return list(rankzero.read("k").rows("loss")["value"])
def reader(): return _idle[os.getpid()]._process.pid
`
const python = (code: string) => place.run([PYTHON, '-Xdev', script(place, START + code)], envOf(place))
beforeAll(() => python('rankzero.init(key="k").log({"loss": 1})'))
afterAll(() => place.dispose())

it.each(
  Object.entries({
    'serves a whole loop, and keeps no file open': `
files = lambda: len(os.listdir("/proc/%d/fd" % first))
before = files()
for _ in range(30): assert losses() == [1] and reader() == first
assert files() <= before`,
    'is not shared with forks or threads': `
from concurrent.futures import ThreadPoolExecutor
if os.fork() == 0: raise SystemExit(losses() != [1] or reader() == first)
assert losses() == [1] and os.wait()[1] == 0 and losses() == [1] and reader() == first
with ThreadPoolExecutor(3) as pool: assert list(pool.map(lambda _: losses(), range(6))) == [[1]] * 6`,
    'is replaced after Ctrl-C, and after a kill': `
os.kill(first, signal.SIGSTOP)
signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.setitimer(signal.ITIMER_REAL, 0.2)
try: raise SystemExit(rankzero.runs())
except KeyboardInterrupt: assert losses() == [1]
os.kill(reader(), signal.SIGKILL)
assert losses() == [1]`,
    'repeats each warning and error': `
with warnings.catch_warnings(record=True) as caught:
    warnings.simplefilter("always")
    for _ in range(2):
        rankzero.read("k").rows("absent")
        assert losses() == [1]
        try: rankzero.read("absent")
        except rankzero.RankzeroError as error: caught.append(error.code)
assert caught[1::2] == ["NO_SUCH_RUN"] * 2, caught`,
    'follows the directory, the environment and new data': `
import subprocess, sys
def train(value, cwd):
    os.makedirs(cwd, exist_ok=True)
    code = "import rankzero; rankzero.init(key='k', resume='allow').log({'loss': %d}, %d)" % (value, value)
    subprocess.run([sys.executable, "-c", code], cwd=cwd, check=True, capture_output=True)
os.environ["RANKZERO_DIR"] = "relative"
train(2, "."); train(3, "below")
assert losses() == [2]
os.chdir("below")
assert losses() == [3]
train(4, ".")
assert losses() == [3, 4]
rankzero.read("k").rename("new")
assert rankzero.runs()[0].name == "new"`,
  }),
)('%s', async (_, code) => {
  expect(await python(`losses(); first = reader()${code}`)).toMatchObject({ code: 0, stderr: '' })
  expect(place.processes('columns')).toEqual([])
})

it('ends with a killed Python, although a fork holds its pipes', async () => {
  const { stdout } = await python(`
losses()
print(reader(), flush=True)
if os.fork(): os.kill(os.getpid(), signal.SIGKILL)
os.closerange(0, 3)
time.sleep(20)`)
  expect(stdout).toMatch(/^\d+\n$/)
  await until('its exit before the idle timeout', 10_000, () => place.processes('columns').length === 0)
})
