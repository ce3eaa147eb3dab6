import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, it, vi } from 'vitest'
import { HAS_PROC } from '../../lib/base/platform.ts'

const PIPES = resolve(import.meta.dirname, '../../dist/launch/console/pipes.js')
const KEEPER = [process.execPath, resolve(PIPES, '../../../cli/main.js'), 'keep-console']

// Only Linux opens a pipe anew through /dev/fd.
it.runIf(HAS_PROC).each([
  ['while a writer lives, without its secrets, and then goes', 1, KEEPER],
  ['and goes at once when there is none', 0, KEEPER],
  ['if the command that stores the output fails', 1, ['false']],
])(
  'the keeper of the pipes of a killed process reads on %s', async (_, writes, reader) => {
    const dir = mkdtempSync(join(tmpdir(), 'rz-pipes-'))
    try {
      const files = ['out', 'err'].map((name) => join(dir, name))
      const script = `
        import { spawn, spawnSync } from 'node:child_process'
        import { keepReading, makePipes } from ${JSON.stringify(PIPES)}
        const pipes = makePipes(2)
        keepReading(pipes, ${JSON.stringify([...reader, ...files])})
        if (${writes}) spawn('/bin/sh', ['-c', 'sleep 1; echo password=hunter2 && >${dir}/survived'], {
          stdio: ['ignore', pipes[0].write, pipes[1].write], detached: true })
        setTimeout(() => process.kill(process.pid, 'SIGKILL'), 300)`
      await once(spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: 'inherit' }), 'exit')
      await vi.waitFor(() => expect(holders(dir)).toEqual([]), { timeout: 20_000, interval: 100 })
      expect(existsSync(join(dir, 'survived'))).toBe(writes === 1)
      if (writes && reader === KEEPER) expect(readFileSync(files[0]!, 'utf8')).toBe('password=***\n')
    } finally {
      rmSync(dir, { recursive: true, force: true })
    }
  })

/** Processes that name something of this directory. */
function holders(dir: string): string[] {
  const all = spawnSync('pgrep', ['-f', dir], { encoding: 'utf8' }).stdout
  return all.split('\n').filter((pid) => pid !== '' && Number(pid) !== process.pid)
}
