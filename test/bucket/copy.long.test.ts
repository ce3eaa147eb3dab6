/** `rankzero copy`, and what the readers of long and many runs fetch. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { packed } from '../../lib/bucket/heads.ts'
import { unpack, type Head } from '../../lib/ledger/bucket-head.ts'
import { mapParallel } from '../../lib/s3/parallel.ts'
import { sleep } from '../scenario/harness.ts'
import { Viewer } from '../ui/browser.ts'
import { linesOf, printed, range, useServer, type Machine } from './kit.ts'

const siteOf = useServer()
const GENERATE = join(import.meta.dirname, '../../bench/long/generate.js')

const spent = ({ proxy }: Machine): { requests: number; bytes: number } => {
  const calls = proxy.calls.splice(0)
  return { requests: calls.length, bytes: calls.reduce((sum, { bytes }) => sum + bytes, 0) }
}

describe.concurrent('rankzero copy', () => {
  it('moves a run to a bucket and back, and finishes an interrupted copy', async (context) => {
    const site = siteOf(context)
    const [a, b, laptop] = await Promise.all([site.machine(), site.machine(), site.reader()])
    await a.train({ steps: 20, file: 'first' }, ['--dir', a.dir, '--key', 'k', '--nproc', '2'])
    await a.ok('rename', 'k', 'mine', '--dir', a.dir)
    const [run = ''] = a.runs()
    a.proxy.answer = ({ line }) => (/^PUT .*run\.parquet/.test(line) ? 403 : null)
    expect((await a.run(['copy', join(a.dir, run), site.url])).code).toBe(75)
    expect((await laptop.run(['status'])).stderr).toContain('no runs in s3://')
    a.proxy.answer = () => null
    await a.ok('copy', join(a.dir, run), site.url)
    for (const words of [['export'], ['export', '--points'], ['console']]) {
      expect(await laptop.ok(...words)).toBe(await a.ok(...words, '--dir', a.dir))
    }
    expect(linesOf(await site.table(`${run}/rows/`))).toEqual(linesOf(await laptop.exported('mine')))
    expect((await b.train({ steps: 30, use: 'model' })).stdout).toMatch(/last step 19[^]*used: first/)
    expect((await a.run(['copy', join(a.dir, run), site.url])).stderr).toContain('nothing was replaced')

    laptop.proxy.answer = ({ line }) => (line.includes('.media') ? 403 : null)
    expect([(await laptop.run(['copy', 'k', laptop.dir])).code, laptop.runs()]).toEqual([75, []])
    laptop.proxy.answer = ({ line }) => (line.startsWith('GET') ? null : 403)
    await laptop.ok('copy', `${site.url}/${run}`, laptop.dir)
    await a.ok('copy', 'k', a.dir)
    laptop.proxy.answer = () => 503
    const local = ['--dir', laptop.dir]
    expect([await laptop.lossSteps('mine', ...local), await a.lossSteps('--dir', a.dir)]).toEqual([
      range(30),
      range(30),
    ])
    const { assets, missingAssets, incomplete, unindexed } = await laptop.shown(...local)
    expect([missingAssets, incomplete, unindexed]).toEqual([undefined, undefined, undefined])
    expect(readFileSync(join(laptop.dir, '.assets', assets?.newest[0]?.sha256 ?? ''), 'utf8')).toBe(
      'asset first',
    )
    const { stdout, stderr } = await laptop.train({ steps: 31, use: 'model' }, [...local, '--resume', run])
    expect([stdout, stderr.includes('bucket')]).toEqual([
      expect.stringMatching(/step 29[^]*used: first/),
      false,
    ])
    expect(existsSync(join(laptop.dir, run, 'run.parquet'))).toBe(true)
  })
})

describe.concurrent('few requests are enough', () => {
  it('to resume with a rewind, whatever the length of the run', async (context) => {
    const costs = await Promise.all(
      [1500, 15_000].map(async (steps) => {
        const site = siteOf(context)
        const [{ checkpoint }, a, b] = [site, await site.machine(), await site.machine()]
        const local = ['--dir', a.dir]
        const dir = execFileSync(process.execPath, [GENERATE, a.dir, '2', '30', String(steps)])
          .toString()
          .trim()
        await a.ok('sync', dir)
        await a.train({ steps: steps + 50, saveAt: steps + 30, checkpoint }, [
          ...local,
          '--resume',
          dir,
          '--key',
          'k',
        ])
        await a.ok('copy', dir, site.url)
        // The first commit takes the run. Later ones follow a timer, so a slow machine would count more.
        let commits = 0
        b.proxy.before = ({ line }) => /^PUT .*\.heads/.test(line) && ++commits > 1 && new Promise(() => {})
        const job = b.job({ steps: 1e9, pauseMs: 100, checkpoint, stop: site.stop }, [
          '--project',
          'bench',
          '--key',
          'k',
          '--resume',
          'must',
        ])
        await printed(job, 'discarded steps')
        const lines = b.proxy.calls.map(({ line }) => line).join('\n')
        const cost = spent(b)
        expect(cost.requests, lines).toBeLessThanOrEqual(20)
        return cost
      }),
    )
    expect(Math.max(...costs.map(({ bytes }) => bytes))).toBeLessThan(5_000_000)
  })

  it('to list 1,000 runs again, and none for a dashboard without a page', async (context) => {
    const site = siteOf(context)
    const [a, laptop] = await Promise.all([site.machine(), site.reader()])
    const job = a.job({ steps: 1e9, pauseMs: 20, stop: site.stop })
    await site.awaitStep(1)
    const { header, entries } =
      unpack<Head>(await site.get(`.heads/${(await site.runs())[0]}`)) ?? expect.unreachable()
    const viewer = await Viewer.open(laptop, 'latest')
    context.onTestFinished(() => viewer.browser.close())
    const lastStep = async (): Promise<number> =>
      (await viewer.page.evaluate(async (run) => (await fetch(`api/status?run=${run}`)).json(), header.run))
        .metrics[0].step
    await viewer.chart('loss').waitFor()
    await context.expect.poll(lastStep, { interval: 1000 }).toBeGreaterThan(await lastStep())
    expect(viewer.complaints).toEqual([])
    await viewer.page.close()
    job.child.kill()
    await job.ended
    spent(laptop)
    await sleep(7000)
    expect(spent(laptop).requests).toBe(0)

    await mapParallel(range(999), 16, async (n) => {
      const run = `20260101-000000.${String(n).padStart(3, '0')}-abcdef`
      const status = header.status && { ...header.status, run, state: 'ended' }
      const head = { ...header, run, isOpen: false, status, first: header.first + entries.length - 1 }
      await site.bucket.put(`${site.prefix}/.heads/${run}`, await packed(head, entries.slice(-1)))
    })
    expect(await laptop.objects('runs', '--json')).toHaveLength(1000)
    expect(spent(laptop).bytes).toBeLessThan(5_000_000)
    expect(await laptop.objects('runs', '--json')).toHaveLength(1000)
    const { requests, bytes } = spent(laptop)
    expect([requests <= 2, bytes < 500_000]).toEqual([true, true])
  })
})
