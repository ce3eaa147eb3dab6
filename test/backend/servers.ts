/** Real servers of trackers for tests, each on a port of its own. */
import { spawn, type ChildProcess } from 'node:child_process'
import { createServer } from 'node:net'
import { sleep } from '../scenario/harness.ts'
import { VENV_PYTHON } from '../python/kit.ts'

/** A server that starts beside three other tests on a cold disk. */
const START_MS = 240_000

export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1')
  await new Promise((done) => probe.once('listening', done))
  const { port } = probe.address() as { port: number }
  await new Promise((done) => probe.close(done))
  return port
}

/** A Python program that serves HTTP; it can be killed and come back at the same place. */
export class Server {
  url: string
  /** Variables of the server, besides those of this process. */
  protected env: NodeJS.ProcessEnv = {}
  private readonly argv: string[]
  private readonly dir: string
  private readonly ready: string
  private child: ChildProcess | null = null

  /** `ready`: a path that it answers with 200 once it serves. */
  constructor(port: number, dir: string, ready: string, argv: string[]) {
    this.url = `http://127.0.0.1:${port}`
    this.argv = argv
    this.dir = dir
    this.ready = ready
  }

  async start(): Promise<this> {
    const env = {
      ...process.env, MLFLOW_SERVER_ENABLE_JOB_EXECUTION: 'false', MLFLOW_DISABLE_TELEMETRY: 'true',
      ...this.env,
    }
    // A group of its own: its workers are children.
    const child = this.child = spawn(VENV_PYTHON, this.argv, {
      cwd: this.dir, env, detached: true, stdio: 'ignore',
    })
    for (const until = Date.now() + START_MS; ; await sleep(200)) {
      if (await this.isReady()) return this
      if (Date.now() > until || child.exitCode !== null) {
        throw new Error(`does not start: ${this.argv.join(' ')}`)
      }
    }
  }

  protected async isReady(): Promise<boolean> {
    return (await fetch(this.url + this.ready).catch(() => null))?.ok === true
  }

  kill(): void {
    const { pid, exitCode } = this.child ?? { exitCode: 0 }
    if (pid !== undefined && exitCode === null) process.kill(-pid, 'SIGKILL')
    this.child = null
  }
}
