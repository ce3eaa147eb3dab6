// What resumes and readers cost for generated runs of 8 ranks × 30 metrics, on machines with an empty cache.
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { gunzipSync, gzipSync } from 'node:zlib'
import { chromium } from 'playwright-core'
import { importDist, report } from '../kit.js'
import { GeneratedRun } from '../long/generate.js'
import { AWS, close, proxy, requestsOf, root, run, start, trainer } from './bucket-kit.js'

const [SHORT, LONG, RUNS, DELAY_MS] = [10_000, 100_000, 1000, 30]

const bytesIn = (dir) =>
  readdirSync(dir, { recursive: true }).reduce((sum, name) => sum + statSync(join(dir, name)).size, 0)

/** Uploads a run that ends with a checkpoint and 20 further steps. Returns what rows/ adds to its size. */
async function upload(steps) {
  const { dir } = new GeneratedRun(join(root, 'local'), { ranks: 8, metrics: 30, plannedSteps: steps })
    .start()
    .train(steps)
    .finish()
  await run('first', 'sync', dir)
  const task = { steps: steps + 50, saveAt: steps + 29, checkpoint: join(root, `${steps}.json`) }
  await run('first', 'run', '--resume', dir, '--key', 'k', ...trainer(task))
  await run('first', 'copy', dir, `s3://lab/${steps}`)
  return (100 * bytesIn(join(dir, 'rows'))) / (bytesIn(dir) - bytesIn(join(dir, 'rows')))
}

/** Also returns how long the next checkpoint takes to reach the bucket, in s. */
async function resume(steps) {
  const [checkpoint, stop] = [`${steps}.json`, `${steps}.stop`].map((name) => join(root, name))
  const flags = ['--dir', `s3://lab/${steps}`, '--project', 'bench', '--key', 'k', '--resume', 'must']
  const task = { steps: 1e9, pauseMs: 500, saveAt: steps + 58, checkpoint, stop }
  const job = start(`resume-${steps}`, 'run', ...flags, ...trainer(task))
  const calls = await requestsOf(() => job.printed(/discarded steps/))
  await job.printed(/saved/)
  const savedAt = statSync(checkpoint).mtimeMs
  await sleep(5000)
  const commit = proxy.calls.findLast(({ line, at }) => /^PUT .*\.heads/.test(line) && at > savedAt)
  writeFileSync(stop, '')
  await job.ended
  return [calls.length, (commit.at - savedAt) / 1000]
}

/** From opening the link to the first drawn chart, in s, and the requests in 10 s without a page. */
async function dashboard() {
  const args = ['--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage']
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args })
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } })
  proxy.delayMs = DELAY_MS
  const link = await start('laptop', 'ui', 'latest', '--dir', `s3://lab/${LONG}`, '--port', '0').printed(
    /http:\S+/,
  )
  const begun = performance.now()
  await Promise.all([
    page.goto(link),
    page.waitForResponse(/api\/series/).then((answer) => answer.finished()),
  ])
  await page.locator('.chart canvas').first().waitFor()
  const seconds = (performance.now() - begun) / 1000
  await browser.close()
  proxy.delayMs = 0
  await sleep(2000)
  return [seconds, (await requestsOf(() => sleep(10_000))).length]
}

/** The head of one run stands for all of them. */
async function listAgain() {
  const bucket = (await importDist('s3/index.js')).openBucket('lab', AWS)
  const { key } = (await bucket.list(`${SHORT}/.heads/`).next()).value
  const head = gunzipSync((await bucket.get(key, 2 ** 30)).bytes).toString('latin1')
  for (let n = 0; n < RUNS; n++) {
    const id = `20260101-000000.${String(n).padStart(3, '0')}-abcdef`
    await bucket.put(`many/.heads/${id}`, gzipSync(Buffer.from(head.replaceAll(basename(key), id), 'latin1')))
  }
  bucket.close()
  const list = () => run('lister', 'runs', '--dir', 's3://lab/many')
  await list()
  return (await requestsOf(list)).length
}

try {
  await upload(SHORT)
  const rows = await upload(LONG)
  const [chart, idle] = await dashboard()
  const [[short], [long, checkpoint]] = [await resume(SHORT), await resume(LONG)]
  report({
    'resume, 10,000 steps': short,
    'resume, 100,000 steps': long,
    'checkpoint to commit': checkpoint,
    'list again': await listAgain(),
    'idle dashboard': idle,
    'first chart': chart,
    'rows/': rows,
  })
} finally {
  close()
}
