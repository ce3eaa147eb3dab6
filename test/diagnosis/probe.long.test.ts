/** Which processes get a probe, and its timing logic. Nothing here needs PyTorch. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { CLIENT, itInEachPython, leave, PYTHON } from '../python/kit.ts'
import { probed, SUPERVISED_PATH } from './probe-kit.ts'
import { UNSUPPORTED } from '../setup/pythons.js'

const RANK = { RANK: '1', LOCAL_RANK: '1', WORLD_SIZE: '4' }
const run = (code: string, env: NodeJS.ProcessEnv = RANK, program = PYTHON) =>
  probed(['-c', code], env, program)

function fileIn(dir: string, name: string, text: string): string {
  mkdirSync(join(dir, name, '..'), { recursive: true })
  writeFileSync(join(dir, name), text)
  return join(dir, name)
}

describe('activation', () => {
  itInEachPython('gives a probe to a rank that imports nothing', (program) => {
    const { probes, stdout, stderr } = run('import sys; print("rankzero" in sys.modules)', RANK, program)
    expect([stdout, stderr]).toEqual(['False\n', ''])
    expect(probes).toMatchObject([{ identity: { rank: 1, worldSize: 4, role: 'default' } }])
    expect(probes[0]!.counters).toMatchObject({ exited: 1, steps: 0, stepOffset: NaN })
    expect(probes[0]!.records.filter(({ type }) => type === 'disabled')).toEqual([])
  })

  it('leaves a process without a rank as it is', () => {
    const code = `import os, sys
print(len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd")), "RANKZERO_PROBE" in os.environ)
print([line for line in open("/proc/self/status") if line.startswith("SigCgt")])
print(sorted(name for name in sys.modules if name not in ("__future__", "sitecustomize")
             and not name.startswith("_rankzero_probe")))`
    const [ours, plain] = [run(code, {}), run(code, { PYTHONPATH: CLIENT })]
    expect(ours).toEqual(plain)
  })

  it('is off with RANKZERO_DIAGNOSIS=off, also in init()', () => {
    const code = 'import rankzero; rankzero.init(); import os; os._exit(0)'
    const env = { ...RANK, PATH: '/nowhere' }
    expect(run(code, { ...env, RANKZERO_DIAGNOSIS: 'off' }).probes).toEqual([])
    expect(run(code, { ...env, PYTHONPATH: CLIENT }).probes).toHaveLength(1)
  })

  it('takes the identity that init() resolves, in the same probe', () => {
    const code = `import os, rankzero
rankzero.init(role="actor", mesh={"dp": 2, "tp": 2})
os._exit(0)`
    expect(run(code, { ...RANK, PATH: '/nowhere' }).probes).toMatchObject([
      {
        identity: {
          rank: 1,
          role: 'actor',
          mesh: [
            ['dp', 2],
            ['tp', 2],
          ],
        },
        counters: { logging: 1 },
      },
    ])
  })

  it('gives none to forks, spawned workers and subprocesses of a rank', () => {
    const code = `import multiprocessing, os, subprocess, sys
for method in ("fork", "spawn"):
    worker = multiprocessing.get_context(method).Process(target=print, args=(method,))
    worker.start()
    worker.join()
subprocess.run([sys.executable, "-c", "pass"], check=True)
if os.fork() == 0:
    sys.exit()
os.wait()
print(os.getpid(), flush=True)
os._exit(0)`
    const { probes, stdout } = run(code)
    const pid = Number(stdout.split('\n')[2])
    expect(probes).toMatchObject([{ identity: { pid }, counters: { exited: 0 } }])
  })

  it('replaces the probe after exec', () => {
    const { probes } = run('import os, sys; os.execv(sys.executable, [sys.executable, "-c", "pass"])')
    expect(probes).toMatchObject([{ counters: { exited: 1 } }])
  })

  it('has its thread running before the script can exit, since a late start crashes CPython', () => {
    const code = `import sys, rankzero._diagnosis.listener as listener
sys.setswitchinterval(100)
thread = listener.Listener("fifo", "out", dict)
before = len(sys._current_frames())
thread.start()
print(len(sys._current_frames()) - before)`
    expect(run(code).stdout).toBe('1\n')
  })

  const TASK = { SLURM_PROCID: '0', SLURM_STEP_NUM_TASKS: '2', SLURM_LOCALID: '0', SLURM_STEP_ID: '0' }

  it('withdraws the probe of an unknown launcher under srun', () => {
    const code = `import os, subprocess, sys
for rank in "01":
    env = dict(os.environ, RANK=rank, LOCAL_RANK=rank, WORLD_SIZE="4")
    subprocess.run([sys.executable, "-c", "pass"], env=env, check=True)`
    const ranks = run(code, TASK).probes.map(({ identity }) => [identity.rank, identity.worldSize])
    expect(ranks).toEqual([
      [0, 4],
      [1, 4],
    ])
  })

  it('gives none to a known launcher', () => {
    const dir = scratch()
    expect(probed([fileIn(dir, 'train.py', '')], TASK).probes).toHaveLength(1)
    expect(probed([fileIn(dir, 'torchrun', '')], TASK).probes).toEqual([])
    fileIn(dir, 'deepspeed/launcher/launch.py', '')
    const env = { ...TASK, PYTHONPATH: SUPERVISED_PATH + delimiter + dir }
    expect(probed(['-m', 'deepspeed.launcher.launch'], env).probes).toEqual([])
  })

  it('knows a rank variable of every launcher', () => {
    const code = `from rankzero._diagnosis.boot import RANK_VARIABLES
from rankzero._rank.launchers import LAUNCHERS
print({each.rank or each.local[0] for each in LAUNCHERS} == set(RANK_VARIABLES))`
    expect(run(code, {}).stdout).toBe('True\n')
  })

  itInEachPython(
    "keeps the user's sitecustomize and package",
    (program) => {
      const dir = scratch()
      fileIn(dir, 'sitecustomize.py', 'OWNER = "user"')
      fileIn(dir, 'rankzero/__init__.py', 'OWNER = "other version"')
      const env = { ...RANK, PYTHONPATH: [join(CLIENT, 'take'), dir, CLIENT].join(delimiter) }
      const code = 'import rankzero, sitecustomize; print(sitecustomize.OWNER + ", " + rankzero.OWNER)'
      const { stdout, stderr, probes } = run(code, env, program)
      expect([stdout, stderr, probes.length]).toEqual([
        'user, other version\n',
        '',
        program === PYTHON ? 1 : 0,
      ])
    },
    UNSUPPORTED,
  )

  it('lets the script run if shared memory is unusable', () => {
    const { stdout, stderr } = run('print("ran")', { ...RANK, RANKZERO_SHM_DIR: '/dev/null/shm' })
    expect(stdout).toBe('ran\n')
    expect(stderr).toMatch(/^rankzero: diagnosis is off, .*set RANKZERO_SHM_DIR.*\n$/)
  })

  it('disables its hooks and records why if PyTorch lacks a private API', () => {
    const dir = scratch()
    fileIn(dir, 'torch.py', '')
    const code = 'import torch; print(type(torch.__loader__).__name__, type(torch.__spec__.loader).__name__)'
    const { stdout, probes } = run(code, { ...RANK, PYTHONPATH: SUPERVISED_PATH + delimiter + dir })
    expect(stdout).toBe('SourceFileLoader SourceFileLoader\n')
    const reason: unknown = expect.stringContaining("module 'torch' has no attribute '_C'")
    expect(probes[0]!.records).toContainEqual(expect.objectContaining({ check: 'torch', reason }))
  })
})

it('passes the unit tests of records and timing', () => {
  const { stderr } = probed([join(import.meta.dirname, 'probe_units.py')], { PYTHONPATH: CLIENT })
  expect(stderr).toMatch(/Ran \d\d tests.*\n\nOK\n$/)
})

it('numbers the torch/ metrics of a rank that never logs as the script numbers its steps', () => {
  const { journals } = leave(`import rankzero
from rankzero._logger.autolog import Auto
from rankzero._diagnosis.loop import compiled_step
class Optimizer:
    param_groups = [{"lr": 0.1}]
run, optimizer = rankzero.init(), Optimizer()
run._lifecycle.autolog = auto = Auto(None, compiled_step)
auto._look_at = float("inf")
for step in range(4):
    auto._after_step(optimizer)
run.end()`)
  expect(journals[0]!.logged.map(([step]) => step)).toEqual([0, 1, 2, 3])
})
