/** Not a test on Windows: Python and Node only lose what they lack there. */
import { resolve } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { read } from '../../lib/read.ts'
import { python } from '../python/kit.ts'

it('every public module imports, and reading or installing names WSL', () => {
  const printed = python(`
import importlib, multiprocessing, os, pathlib, random, shutil, socket, subprocess, sys, tempfile, uuid
sys.platform = "win32"
for name in "fcntl grp pwd resource termios".split(): sys.modules[name] = None
for name in "fork getuid register_at_fork statvfs sysconf uname O_CLOEXEC O_NOFOLLOW O_NONBLOCK".split():
    delattr(os, name)
import rankzero
root = pathlib.Path(rankzero.__file__).parent
for file in root.rglob("[a-z]*.py"):
    parts = file.relative_to(root).with_suffix("").parts
    try:
        if not parts[0].startswith("_"): importlib.import_module(".".join(["rankzero", *parts]))
    except ImportError as error:  # Its framework is not installed.
        assert "None in sys.modules" not in str(error), (file, error)
run = rankzero.wandb.init(config={"lr": 1}, dir=tempfile.gettempdir())
run.log({"loss": 1})
run.finish()
rankzero.comet.Experiment().log_metric("loss", 1)
sys.path.insert(0, ${JSON.stringify(resolve(import.meta.dirname, '../../native'))})
from pypi.targets import this_machine
for call in (rankzero.read, rankzero.runs, this_machine):
    try: call()
    except Exception as error: print("WSL" in str(error))`)
  expect(printed).toBe('True\n'.repeat(3))
})

it('reading from Node names WSL', () => {
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32')
  onTestFinished(() => platform.mockRestore())
  expect(() => read()).toThrow(expect.objectContaining({ remedy: expect.stringContaining('WSL') }))
})
