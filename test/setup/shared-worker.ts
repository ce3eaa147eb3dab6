/** Runs with each file that shares its worker, and gives the next file the state that a new worker has. */
import { afterAll, vi } from 'vitest'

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
