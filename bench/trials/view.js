// The first chart in a browser, and a new point on it: `rankzero ui` beside TensorBoard, over the same data.
//
// CPU is what the kernel charged to the processes of the browser from navigation until a line is seen, as
// multiples of a page that has only a word; a second browser looks at the pictures and is not counted.
import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium } from 'playwright-core'
import { init } from '../../dist/index.js'
import { median } from '../figures.js'
import { BENCH_PYTHON, benchPath, CLI, LIB_PYTHON, RANKZERO_CLI, remove, report } from '../kit.js'

const ROUNDS = 3
const SIZE = { width: 1440, height: 900 }
const LOOK_MS = 250
/** Of the kernel's clock, a second. */
const TICKS = 100
/** Nobody waits for longer. */
const GIVE_UP_MS = 60_000
const [POINTS, POINT_PAUSE_MS] = [10, 1500]
const DATA = { 'one run, 1,000 metrics': [1, 1000, 100], '100 runs, 10 metrics': [100, 10, 1000] }

const home = mkdtempSync(join(tmpdir(), 'rz-bench-view-'))
const started = []

async function run(command, args, env = {}) {
  const child = spawn(command, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'ignore', 'pipe'] })
  let said = ''
  child.stderr.on('data', (text) => { said += text })
  const code = await new Promise((done) => { child.on('close', done) })
  if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}: ${said.slice(-1000)}`)
}

/** A server that says where it is. */
async function serve(command, args, env = {}) {
  const child = spawn(command, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  started.push(child)
  return new Promise((done, fail) => {
    let said = ''
    const hear = (text) => {
      said += text
      const found = /http:\/\/\S+/.exec(said)
      if (found !== null) done(found[0])
    }
    child.stdout.on('data', hear)
    child.stderr.on('data', hear)
    child.on('close', () => fail(new Error(said)))
  })
}

/** CPU seconds of a process and all below it, of each what was seen last. */
function meter(root) {
  const seen = new Map()
  return () => {
    const stats = readdirSync('/proc').filter((name) => /^\d+$/.test(name)).flatMap((pid) => {
      try {
        const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\) /s, '').split(' ')
        const cpu = (Number(fields[11]) + Number(fields[12])) / TICKS
        return [{ pid: Number(pid), parent: Number(fields[1]), cpu }]
      } catch {
        return [] // It has ended.
      }
    })
    const ours = new Set([root])
    for (let size = 0; size < ours.size;) {
      size = ours.size
      for (const { pid, parent } of stats) if (ours.has(parent)) ours.add(pid)
    }
    for (const { pid, cpu } of stats) if (ours.has(pid)) seen.set(pid, cpu)
    return [...seen.values()].reduce((sum, cpu) => sum + cpu, 0)
  }
}

const ARGS = ['--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage']
const launch = () => chromium.launchServer({ executablePath: '/usr/bin/chromium', args: ARGS })
const judge = await (await chromium.launch({ executablePath: '/usr/bin/chromium', args: ARGS })).newPage()

/** Where lines are in colour, and text is not: how many columns of the picture have such a pixel. */
const colours = (picture) => judge.evaluate(async (source) => {
  const image = new Image()
  image.src = source
  await image.decode()
  const canvas = new OffscreenCanvas(image.width, image.height)
  const context = canvas.getContext('2d')
  context.drawImage(image, 0, 0)
  const { data, width, height } = context.getImageData(0, 0, image.width, image.height)
  let found = 0
  for (let x = 0; x < width; x++) {
    for (let y = 0; y < height; y++) {
      const [red, green, blue] = data.subarray(4 * (y * width + x))
      if (Math.max(red, green, blue) - Math.min(red, green, blue) < 30) continue
      found++
      break
    }
  }
  return found
}, `data:image/png;base64,${picture.toString('base64')}`)

/** CPU seconds until `chart` has a line that is as wide as a chart; null: none in time. */
async function firstLine(url, chart) {
  const server = await launch()
  const browser = await chromium.connect(server.wsEndpoint())
  try {
    const page = await browser.newPage({ viewport: SIZE })
    await sleep(500)
    const cpu = meter(server.process().pid)
    const before = cpu()
    await page.goto(url)
    const until = performance.now() + GIVE_UP_MS
    if (chart === null) {
      await sleep(1000)
      return cpu() - before
    }
    while (performance.now() < until) {
      await sleep(LOOK_MS)
      const used = cpu() - before
      const box = await page.locator(chart).first().boundingBox({ timeout: 100 }).catch(() => null)
      if (box === null || box.width < 100 || box.y > SIZE.height) continue
      if (await colours(await page.screenshot({ clip: box })) > box.width / 3) return used
    }
    return null
  } finally {
    await browser.close()
    await server.close()
  }
}

/** From log() to the number on the screen, ms. */
async function newPoints() {
  const logged = init({ project: 'bench' })
  logged.log({ probe: 0 }, { step: 0 })
  while (logged.id === null) await sleep(10)
  const url = await serve(process.execPath, [CLI, 'ui', logged.dir, '--port', '0'])
  const server = await launch()
  const page = await (await chromium.connect(server.wsEndpoint())).newPage({ viewport: SIZE })
  await page.goto(url)
  await page.locator('.chart b').waitFor()
  const waits = []
  for (let step = 1; step <= POINTS; step++) {
    await sleep(POINT_PAUSE_MS + Math.random() * POINT_PAUSE_MS)
    const begun = performance.now()
    logged.log({ probe: step }, { step })
    const isThere = (wanted) => document.querySelector('.chart b')?.textContent === wanted
    await page.waitForFunction(isThere, `${step}`)
    waits.push(performance.now() - begun)
  }
  await server.close()
  await logged.end()
  return waits.sort((a, b) => a - b)
}

/** From a click on a chart of 1,024 ranks to their values in the step panel, ms. */
async function stepPanel() {
  const dir = join(home, 'ranks')
  await run(process.execPath, [benchPath('trials/scale.js'), 'ranks=1024', 'rate=10', 'seconds=20'], {
    RANKZERO_DIR: dir,
    RANKZERO_LOCK_DIR: join(home, 'locks'),
  })
  const url = await serve(process.execPath, [CLI, 'ui', '--dir', dir, '--port', '0'])
  const server = await launch()
  const page = await (await chromium.connect(server.wsEndpoint())).newPage({ viewport: SIZE })
  await page.goto(url)
  const plot = page.locator('.chart[aria-busy=false] .u-over').first()
  const waits = []
  for (const x of [60, 120, 180]) {
    await plot.hover()
    const begun = performance.now()
    await plot.click({ position: { x, y: 60 } })
    const isThere = () => document.querySelector('.side-panel')?.textContent.includes('1,024 ranks')
    await page.waitForFunction(isThere)
    waits.push(performance.now() - begun)
    await page.keyboard.press('Escape')
  }
  await server.close()
  return waits.sort((a, b) => a - b).at(-1)
}

const measures = {}
try {
  const blank = []
  for (let round = 0; round < ROUNDS; round++) blank.push(await firstLine('data:text/html,word', null))
  measures['blank page'] = median(blank)
  for (const [name, [runs, metrics, steps]] of Object.entries(DATA)) {
    const dir = join(home, `${runs}`)
    mkdirSync(dir)
    const size = [runs, metrics, steps].map(String)
    const [own, theirs] = [join(dir, 'rankzero'), join(dir, 'tensorboard')]
    const env = { PYTHONPATH: LIB_PYTHON, RANKZERO_CLI, RANKZERO_DIR: own }
    const write = (peer, ...to) => [BENCH_PYTHON, benchPath('trials/view.py'), peer, ...to, ...size]
    await run(process.execPath, [CLI, 'run', '--', ...write('rankzero', own)], env)
    await run(...[write('tensorboard', theirs)].map(([command, ...args]) => [command, args])[0])
    const link = new URL(await serve(process.execPath, [CLI, 'ui', '--dir', own, '--port', '0']))
    link.hash = `#/run/${readdirSync(own).filter((id) => /^\d{8}-/.test(id)).join('+')}`
    const options = ['--logdir', theirs, '--port', '0', '--host', 'localhost']
    const board = await serve(BENCH_PYTHON, ['-m', 'tensorboard.main', ...options])
    const cpu = { rankzero: [], TensorBoard: [] }
    for (let round = 0; round < ROUNDS; round++) {
      cpu.rankzero.push(await firstLine(link.href, '.chart .plot'))
      cpu.TensorBoard.push(await firstLine(board, 'line-chart'))
    }
    for (const [peer, all] of Object.entries(cpu)) {
      measures[`${name}, ${peer}`] = all.includes(null) ? null : median(all) / measures['blank page']
    }
  }
  const waits = await newPoints()
  Object.assign(measures, { 'new point, median': median(waits), 'new point, worst': waits.at(-1) })
  measures['step panel of 1,024 ranks, worst'] = await stepPanel()
} finally {
  for (const child of started) child.kill()
  await judge.context().browser().close()
  remove(home)
}
report(measures)
