// Real servers for visible.js. Each starts, names itself as the backend of the run to come, and resolves to a
// function from the run's id to the newest step of `probe` that it shows.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { BENCH_PYTHON } from '../kit.js'

const runs = process.env.RANKZERO_DIR
const QUIET = { MLFLOW_DISABLE_TELEMETRY: 'true', MLFLOW_SERVER_ENABLE_JOB_EXECUTION: 'false' }

async function serve(backend, args) {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address()
  await once(probe.close(), 'close')
  mkdirSync(runs, { recursive: true })
  const child = spawn(BENCH_PYTHON, ['-m', ...args, '--host', '127.0.0.1', '--port', `${port}`],
    { cwd: runs, env: { ...process.env, ...QUIET }, detached: true, stdio: 'ignore' })
  child.unref()
  process.on('exit', () => child.exitCode === null && process.kill(-Number(child.pid), 'SIGKILL'))
  const url = `http://127.0.0.1:${port}`
  while (await fetch(url).catch(() => null) === null) {
    if (child.exitCode !== null) throw new Error(`${args.join(' ')} ended with ${child.exitCode}`)
    await sleep(200)
  }
  process.env.RANKZERO_BACKEND = backend
  return url
}

const ask = async (url, options) => (await fetch(url, options)).json().catch(() => null)

export const TRACKERS = {
  async mlflow() {
    const store = ['--backend-store-uri', 'sqlite:///mlflow.db']
    const url = await serve('mlflow', ['mlflow', 'server', '--workers', '1', ...store])
    process.env.RANKZERO_MLFLOW_URL = url
    const headers = { 'content-type': 'application/json' }
    const search = { method: 'POST', headers, body: JSON.stringify({ experiment_ids: ['1'] }) }
    const newest = async () => (await ask(`${url}/api/2.0/mlflow/runs/search`, search))
      ?.runs?.[0].data.metrics?.find(({ key }) => key === 'probe')?.step
    // The first question opens its database.
    await newest()
    return newest
  },
  async tensorboard() {
    const url = await serve('tensorboard', ['tensorboard.main', '--logdir', runs, '--reload_interval', '1'])
    return async (run) =>
      (await ask(`${url}/data/plugin/scalars/scalars?tag=probe&run=${run}/tensorboard`))?.at(-1)?.[1]
  },
}
