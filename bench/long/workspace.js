/** Temporary directories of a long-run trial, and commands measured in them by tree.py. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  BENCH_PYTHON,
  benchPath,
  endOf,
  ISOLATED,
  LIB_PYTHON,
  RANKZERO_CLI,
  remove,
  runJson,
} from '../kit.js'

const LIMIT_S = 1800
const POLL_MS = 5

/** The interpreter itself, because a version manager's shim would be measured with it. */
export const PYTHON = execFileSync('python3', ['-c', 'import sys; print(sys.executable)'], {
  encoding: 'utf8',
}).trim()

/** Polls until `look` returns something truthy, and returns that. */
export async function until(what, look, pollMs = POLL_MS) {
  for (const end = performance.now() + 1000 * LIMIT_S; performance.now() < end; await sleep(pollMs)) {
    const found = await look()
    if (found) return found
  }
  throw new Error(`timed out waiting for ${what}`)
}

export class Workspace {
  home = mkdtempSync(join(tmpdir(), 'rankzero-bench-long-'))
  env = {
    HOME: this.home,
    PYTHONPATH: LIB_PYTHON,
    PYTHONDONTWRITEBYTECODE: '',
    RANKZERO_CLI,
    RANKZERO_LOCK_DIR: join(this.home, 'locks'),
    RANKZERO_SHM_DIR: join('/dev/shm', basename(this.home)),
  }

  /** Calls `work` with a new workspace, and removes that afterwards. */
  static async use(work) {
    const space = new Workspace()
    mkdirSync(space.env.RANKZERO_SHM_DIR, { mode: 0o700 })
    try {
      return await work(space)
    } finally {
      remove(space.home, space.env.RANKZERO_SHM_DIR)
    }
  }

  newDirectory() {
    return mkdtempSync(join(this.home, 'dir-'))
  }

  /** Runs a command until its last process exits. Returns CPU seconds, peak memory in MB, and its output. */
  async measure(command) {
    const { ended, output } = this.#start(command, false)
    const { exits, ...cost } = await ended
    if (exits[0] !== 0) throw new Error(`${command.join(' ')} exited with ${exits[0]}: ${endOf(output())}`)
    return { ...cost, output: output() }
  }

  /** As `measure`, for a Python script that logs to offline wandb. */
  measureWandb(script) {
    const settings = ['WANDB_MODE=offline', 'WANDB_ERROR_REPORTING=false', `WANDB_DIR=${this.newDirectory()}`]
    return this.measure([...ISOLATED, 'env', ...settings, BENCH_PYTHON, ...script])
  }

  /** Measures a server from its start until `visit(url)` returns. The server must print its URL. */
  async measureServer(command, visit) {
    const { ended, output } = this.#start(['sh', '-c', 'echo $$; exec "$@"', 'sh', ...command], true)
    let isOver = false
    const over = ended.finally(() => {
      isOver = true
    })
    try {
      const [url] = await until('the URL of the server', () => {
        if (isOver) throw new Error(`${command.join(' ')} exited: ${endOf(output())}`)
        return /http:\/\/\S+(?=\s)/.exec(output())
      })
      await visit(url)
    } finally {
      if (!isOver) process.kill(parseInt(output()), 'SIGTERM')
      await over
    }
    return over
  }

  #start(command, sharedNetwork) {
    const scratch = this.newDirectory()
    const log = join(scratch, 'output-0.log')
    const plan = {
      command,
      copies: 1,
      world: 0,
      env: this.env,
      dir: scratch,
      scratch,
      limitS: LIMIT_S,
      sharedNetwork,
    }
    const ended = runJson([PYTHON, benchPath('tree.py'), JSON.stringify(plan)]).then(
      ({ cpuS, largestMB, exits }) => ({ cpu: cpuS, memory: largestMB, exits }),
    )
    return { ended, output: () => (existsSync(log) ? readFileSync(log, 'utf8') : '') }
  }
}
