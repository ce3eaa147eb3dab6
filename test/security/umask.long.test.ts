/** What others may do with our files, whatever umask a user or a site has. */
import { existsSync, lstatSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { TRAINER, until } from '../scenario/harness.ts'
import { place } from './kit.ts'

/** Paths here and below that are open to others, with their modes. */
const openBelow = (dir: string): string[] => [dir, ...readdirSync(dir, { recursive: true, encoding: 'utf8' })
  .map((name) => join(dir, name))].flatMap((path) => {
  const mode = lstatSync(path, { throwIfNoEntry: false })?.mode ?? 0
  return (mode & 0o077) === 0 ? [] : [`${path} ${(mode & 0o777).toString(8)}`]
})

const TEXT = `
import os, time, rankzero
run = rankzero.init()
while not os.path.exists(os.environ["T_STOP"]):
    run.log({"a": 1})
    time.sleep(0.01)
run.end()
`

it.each(['000', '002', '077'])('with umask %s runs are whole, and their locks and journals closed to others',
  async (umask) => {
    const at = place()
    const locks = join(at.root, 'home', '.rankzero', 'locks')
    const env = { ...envOf(at), RANKZERO_LOCK_DIR: '', ...at.endless, T_METRICS: '1' }
    const shell = ['/bin/sh', '-c', `umask ${umask}; exec "$@"`, 'sh']
    // The second has nobody above it: it starts the agent, and that the head.
    for (const train of [[process.execPath, at.cli, 'run', '--', process.execPath, TRAINER],
      [PYTHON, script(at, TEXT)]]) {
      const job = at.start([...shell, ...train], env)
      await until('a head and a journal', 60_000, () => existsSync(locks)
        && readdirSync(locks).some((name) => /^meet-\w+\.json$/.test(name))
        && at.shmFiles().some((name) => name.endsWith('.jnl')))
      const seen = [...openBelow(locks), ...openBelow(at.shm)]
      at.stop()
      const { code, stderr } = await job.ended
      expect([code, stderr.replace(/^rankzero: run .*\n/, '')]).toEqual([0, ''])
      expect(seen).toEqual([])
      await until('the end of the run', 60_000, () => at.picture()?.state === 'ended')
      expect(at.audit()).toMatchObject({ balanced: true, complete: true })
      rmSync(at.endless['T_STOP']!)
    }
    expect(at.runs()).toHaveLength(2)
  })
