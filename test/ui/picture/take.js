// Takes the pictures of README and guide: `npm run picture`, on a machine that does nothing else.
import { spawn } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium } from 'playwright-core'

const ROOT = join(import.meta.dirname, '../../..')
const SIZE = { width: 1440, height: 810 }
/** Until the slow rank shows in the curves, and the run is not over. */
const TRAINED_MS = 60_000

/** It is in the picture. */
const folder = join(tmpdir(), 'digits')
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder)
const rankzero = (...words) => spawn(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...words], {
  cwd: folder, stdio: ['ignore', 'inherit', 'pipe'],
  env: {
    ...process.env, HOME: folder, RANKZERO_DIR: join(folder, 'rankzero'), RANKZERO_PROVENANCE: 'no',
  },
})
const TRAIN = [process.execPath, join(import.meta.dirname, 'train.js')]
for (const seed of ['1', '2']) {
  await Promise.all(['0.02', '0.05', '0.15', '0.4'].map((rate) => {
    const earlier = rankzero('run', '--nproc', '2', '--', ...TRAIN, rate, seed)
    earlier.stderr.pipe(process.stderr)
    return new Promise((done) => earlier.on('close', done))
  }))
}
const run = rankzero('run', '--nproc', '16', '--', ...TRAIN)
run.stderr.pipe(process.stderr)
await sleep(TRAINED_MS)
const server = rankzero('ui', 'latest', '--port', '0')
const link = await new Promise((done) => {
  server.stderr.on('data', (text) => {
    const found = /open (http\S+)/.exec(text)
    if (found !== null) done(found[1])
  })
})
const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] })
const page = await browser.newPage({ viewport: SIZE })
await page.goto(link)
for (const [name, hash] of [['run-page', new URL(link).hash], ['browser', '#/?smooth=0.9']]) {
  await page.goto(new URL(hash, page.url()).href)
  await page.locator('.chart canvas').nth(2).waitFor()
  await page.locator('.chart[aria-busy=false]').nth(4).waitFor()
  if (name === 'browser') await page.getByRole('button', { name: 'Make it my view' }).click()
  await page.mouse.move(0, 0)
  await sleep(2000)
  await page.screenshot({ path: join(ROOT, `docs/guide/${name}.png`) })
}
async function open(hash) {
  await page.goto(new URL(hash, page.url()).href)
  await sleep(2000)
  const keep = page.getByRole('button', { name: 'Make it my view' })
  if (await keep.isVisible()) await keep.click()
}
async function take(name) {
  await page.mouse.move(0, 0)
  await sleep(1500)
  await page.screenshot({ path: join(ROOT, `docs/guide/${name}.png`) })
}
/** Returns the ID of the run. */
async function train(...words) {
  await new Promise((done) => rankzero('run', ...words).on('close', done).stderr.resume())
  return readdirSync(join(folder, 'rankzero')).filter((name) => /^\d{8}-/.test(name)).sort().at(-1)
}

run.kill('SIGINT')
await new Promise((done) => run.on('close', done))
await open('#/sweep')
const filter = page.getByPlaceholder('Filter').first()
await filter.fill('ranks=2')
await take('sweep')
await filter.fill('')

const spike = join(import.meta.dirname, 'spike.js')
await open(`#/run/${await train('--nproc', '8', '--', process.execPath, spike)}`)
const plot = page.locator('.chart[aria-busy=false] .u-over').first()
await page.getByText('8 ranks, finished').waitFor()
await sleep(1000)
const { width } = await plot.boundingBox()
await plot.click({ position: { x: (width * 137) / 199, y: 10 } })
await page.locator('.step-moves li').first().waitFor()
await take('step-panel')

const [, script] = /```py\n([^]*?)```/.exec(readFileSync(join(ROOT, 'docs/guide/loss-spikes.md'), 'utf8'))
await open(`#/run/${await train('--nproc', '8', '--', 'python3', '-c', script)}`)
await page.getByPlaceholder('Search metrics').fill('layers/*/grad_norm')
await take('heatmap')

const slowly = '--fault straggler --step 1500 --steps 1750'.split(' ')
const faults = [join(ROOT, 'examples/pytorch-ddp/faults.py'), ...slowly]
const torchrun = [join(ROOT, '.cache/venv/bin/torchrun'), '--nproc-per-node', '4']
await open(`#/run/${await train('--name', 'slow-shard', '--', ...torchrun, ...faults)}`)
await page.getByText('Ranks', { exact: true }).first().click()
await take('ranks')

await browser.close()
server.kill()
rmSync(folder, { recursive: true })
