/** Runs with each file that shares its worker, and gives the next file the state that a new worker has. */
import { afterAll, vi } from 'vitest'

// A process can bind ZeroMQ's authentication address only once, so the module that holds it outlives a reset.
vi.mock('../../lib/transport/zap.ts', (original) => {
  const worker = globalThis as { rankzeroZap?: Promise<object> }
  return (worker.rankzeroZap ??= original<object>())
})

const env = { ...process.env }
const cwd = process.cwd()

afterAll(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
  vi.resetModules()
  for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name]
  Object.assign(process.env, env)
  process.chdir(cwd)
})
