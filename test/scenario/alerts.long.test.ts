/** `run.alert()` from real processes, to stderr, the readers and a webhook. */
import { readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterEach, expect, it, onTestFinished } from 'vitest'
import { read } from '../../lib/read.ts'
import type { RunEvent } from '../../lib/record/run-event.ts'
import { CLI, Place, until } from './harness.ts'

const SCRIPT = resolve(import.meta.dirname, 'script.js')

let place: Place
afterEach(() => place.dispose())

const alertLines = (stderr: string): string[] => stderr.match(/alert: .*/g) ?? []

it('reports an alert of all ranks once, live or at exit, and not after a resume', async () => {
  const events: RunEvent[] = []
  const server = createServer((request, response) => {
    void json(request).then((body) => response.end(String(events.push(body as RunEvent))))
  })
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done))
  onTestFinished(() => void server.close())
  place = new Place({
    RANKZERO_BACKEND: 'webhook',
    RANKZERO_WEBHOOK_SECRET: 'between-us',
    RANKZERO_DIAGNOSIS: 'off',
    RANKZERO_WEBHOOK_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
  })
  const T_CODE = `const { existsSync } = await import('node:fs')
    run.log({ loss: 1 }, 7)
    for (let i = 0; i < 100; i++)
      run.alert('<!here> spike', 'at https://me:hunter2pw@db.test\\x1b', 'warning')
    while (!existsSync('stop')) await sleep(20)
    if (run.rank === 1) run.alert('last', new Error('words'), 'error')
    run.alert(Object.create(null))`
  const job = place.start(['run', '--nproc', '2', '--', process.execPath, SCRIPT], { T_CODE })
  await until('the alert', 60_000, () => alertLines(job.stderr()).length > 0 && events.length > 1)
  place.stop()
  const { code, stderr } = await job.ended
  expect(code, stderr).toBe(0)
  expect(alertLines(stderr)).toEqual([
    expect.stringMatching(
      /^alert: <!here> spike: at https:.*db\.test\\u001b \(warning, ranks? .*, step 7\)$/,
    ),
    'alert: last: Error: words (error, rank 1, step 7)',
  ])
  expect(stderr).toContain('it was not sent')
  expect(events.map(({ event }) => event)).toEqual(['live', 'finding', 'finding', 'ended'])
  expect(events[1]?.text).toContain('alert: &lt;!here&gt; spike')
  const run = read('latest', { dir: place.dir })
  expect(run.findings).toMatchObject([{ kind: 'alert', level: 'warning', ranks: [0, 1] }, { ranks: [1] }])
  expect(run.status.alertsDropped).toBe(198)
  expect(JSON.stringify([stderr, events, run.status])).not.toContain('hunter2pw')

  const resumed = await place.run(['run', '--resume', run.id, '--', process.execPath, SCRIPT], {
    T_CODE: `run.alert('new')`,
  })
  expect(alertLines(resumed.stderr)).toEqual(['alert: new (info, rank 0, step 8)'])
  expect(events.slice(4).map(({ event, finding }) => finding?.title ?? event)).toEqual([
    'live',
    'new',
    'ended',
  ])
  expect(readdirSync(place.shm).filter((name) => name.endsWith('.notices'))).toEqual([])
}, 120_000)

it('prints the alerts of wandb.alert() and run.alert() without a supervisor', async () => {
  place = new Place({ PYTHONPATH: resolve(import.meta.dirname, '../../lib/python'), RANKZERO_CLI: CLI })
  writeFileSync(
    join(place.root, 'train.py'),
    `
import datetime, os, time
import rankzero, rankzero.wandb as wandb
wandb.init()
for _ in range(3):
    wandb.alert(title="Low accuracy", text="0.1", level=wandb.AlertLevel.WARN,
                wait_duration=datetime.timedelta(minutes=5))
while not os.path.exists("stop"):
    time.sleep(0.02)
for n in range(12):
    rankzero.run.alert("again", n, level="ERROR", wait=0)
rankzero.run.alert("odd", None, level=5, wait="soon")
`,
  )
  const job = place.start(['/usr/bin/env', 'python3', 'train.py'])
  await until('the alert', 60_000, () => alertLines(job.stderr()).length > 0)
  place.stop()
  const { code, stderr } = await job.ended
  expect(code, stderr).toBe(0)
  expect(alertLines(stderr).sort()).toEqual([
    'alert: Low accuracy: 0.1 (warning, rank 0)',
    ...Array.from({ length: 10 }, (_, n) => `alert: again: ${n} (error, rank 0)`),
    'alert: odd (warning, rank 0)',
  ])
  expect(stderr).toMatch(/more than 10 alerts[^]*level must be[^]*wait must be/)
  const reader = `import rankzero
run = rankzero.read()
print(run.findings[0]["title"], run.status["alertsDropped"])`
  expect((await place.run(['/usr/bin/env', 'python3', '-c', reader])).stdout).toBe('Low accuracy 4\n')
}, 120_000)
