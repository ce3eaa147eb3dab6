/** A run directory on a small tmpfs that is full: every report names the disk and has true counts. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'vitest'
import { readStatus } from '../../lib/ledger/run-directory.ts'
import { CLIENT, PYTHON } from '../python/kit.ts'
import { Place, TRAINER, until, type Ended, type Started } from './harness.ts'

const QUOTA = join(import.meta.dirname, 'quota.c')
const PYTHON_TRAINER = `
import os, time, rankzero
run = rankzero.init()
with open(os.environ["T_TRUTH"] + ".0", "a", buffering=1) as truth:
    while not os.path.exists(os.environ["T_STOP"]):
        run.log({"a": 1.0, "b": 2.0})
        truth.write("\\n")
        time.sleep(0.02)
`
const TRAINERS = {
  'rankzero run': (cli: string) => [process.execPath, cli, 'run', '--', process.execPath, TRAINER],
  'plain node': () => [process.execPath, TRAINER],
  'plain python': () => [PYTHON, '-c', PYTHON_TRAINER],
}

/** A place whose run directory is a tmpfs in a mount namespace of its own. */
class Volume {
  readonly place = new Place({ RANKZERO_EXIT_TIMEOUT: '4', PYTHONPATH: CLIENT, T_RATE: '50' })
  #pid = 0

  async mount({ onTestFinished }: TestContext, errno: string): Promise<this> {
    const { place } = this
    onTestFinished(() => place.dispose())
    mkdirSync(place.dir)
    const script = `mount -t tmpfs -o size=4m tmpfs ${place.dir} && echo mounted && exec sleep 600`
    const holder = place.start(['/usr/bin/unshare', '-m', '--propagation', 'private', 'sh', '-c', script])
    await until('the mount', 60_000, () => holder.stdout() !== '')
    this.#pid = holder.child.pid!
    place.env['RANKZERO_CLI'] = place.cli
    if (errno === 'EDQUOT') {
      place.env['LD_PRELOAD'] = join(place.root, 'quota.so')
      execFileSync('cc', ['-shared', '-fPIC', '-o', place.env['LD_PRELOAD'], QUOTA, '-ldl'])
    }
    return this
  }

  /** The tmpfs as this process reaches it. */
  get dir(): string {
    return `/proc/${this.#pid}/root${this.place.dir}`
  }

  fill(): void {
    try {
      writeFileSync(join(this.dir, 'filler'), Buffer.alloc(8 << 20))
    } catch {
      // ENOSPC is the purpose.
    }
  }

  free(): void {
    rmSync(join(this.dir, 'filler'))
  }

  start(argv: string[]): Started {
    return this.place.start(['/usr/bin/nsenter', '-m', '-t', `${this.#pid}`, ...argv], this.place.endless)
  }

  cli(...args: string[]): Promise<Ended> {
    return this.start([process.execPath, this.place.cli, ...args]).ended
  }

  admitted(): number {
    const run = execFileSync('ls', [this.dir]).toString().match(/^\d{8}-.*/m)?.[0] ?? ''
    return readStatus(join(this.dir, run))?.books.admitted ?? 0
  }

  hasReport(): boolean {
    return this.place.shmFiles().some((name) => name.endsWith('.fault'))
  }

  async logMore(): Promise<void> {
    const goal = this.place.steps(0) + 20
    await until('more steps', 60_000, () => this.place.steps(0) >= goal)
  }
}

describe.concurrent('a full disk', { timeout: 180_000 }, () => {
  it.for([
    ['rankzero run', 'mid-run', 'ENOSPC'],
    ['rankzero run', 'from the start', 'EDQUOT'],
    ['plain python', 'mid-run', 'EDQUOT'],
    ['plain node', 'from the start', 'ENOSPC'],
  ] as const)('is named under %s, %s, %s', async ([how, when, errno], context) => {
    const { expect } = context
    const volume = await new Volume().mount(context, errno)
    const named = new RegExp(`is full \\(${errno}\\)`)
    if (when === 'from the start') volume.fill()
    const job = volume.start(TRAINERS[how](volume.place.cli))
    if (when === 'mid-run') {
      await until('stored points', 60_000, () => volume.admitted() > 0)
      volume.fill()
    }
    await until('the report', 60_000, () => volume.hasReport())
    await volume.logMore()
    volume.place.stop()
    const { code, stderr } = await job.ended
    const logged = 2 * volume.place.steps(0)
    expect(code, stderr).toBe(0)
    expect(stderr).toMatch(named)
    expect(stderr).toMatch(/Free some disk space, then run: rankzero sync/)

    const { fault, books } = JSON.parse((await volume.cli('status', '--json')).stdout)
    const pending = logged - books.admitted
    expect(fault).toMatch(named)
    expect(books).toMatchObject({ logged, pending, lost: 0 })
    expect(pending).toBeGreaterThan(0)
    if (how === 'rankzero run') {
      expect(stderr.replaceAll(/(?<=\d),(?=\d)/g, ''))
        .toContain(`${logged} points logged, ${books.admitted} in the ledger, ${pending} pending, 0 lost`)
    }
    const audit = await volume.cli('audit', '--json')
    expect(audit.stdout + audit.stderr).toMatch(named)
    if (when === 'mid-run') {
      const ranks = [{ logged, admitted: books.admitted, pending }]
      expect(JSON.parse(audit.stdout)).toMatchObject({ complete: false, ranks })
    }
    const blocked = await volume.cli('sync', '--json')
    expect([blocked.code, JSON.parse(blocked.stdout).pending], blocked.stderr).toEqual([4, pending])

    volume.free()
    await volume.cli('sync')
    await until('all points', 60_000, () => volume.admitted() === logged)
    expect(volume.hasReport()).toBe(false)
  })

  it('is no longer reported once space is freed', async (context) => {
    const { expect } = context
    const volume = await new Volume().mount(context, 'ENOSPC')
    volume.place.env['RANKZERO_EXIT_TIMEOUT'] = '60'
    const job = volume.start(TRAINERS['rankzero run'](volume.place.cli))
    await until('stored points', 60_000, () => volume.admitted() > 0)
    volume.fill()
    await until('the report', 60_000, () => volume.hasReport())
    await volume.logMore()
    volume.free()
    volume.place.stop()
    expect((await job.ended).stderr).not.toMatch(/is full|pending/)
    expect(JSON.parse((await volume.cli('status', '--json')).stdout))
      .toMatchObject({ status: 'finished', fault: null, books: { merged: 2 * volume.place.steps(0) } })
  })
})
