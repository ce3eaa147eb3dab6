// Two jobs of 8 ranks × 30 metrics at 2 steps/s. One is counted for three passes of the indexer. The other's
// machine is lost just before a pass, when a resume has the most to download.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { report } from '../kit.js'
import { close, lose, proxy, requestsOf, root, start, trainer } from './bucket-kit.js'

/** The first pass is after 30 s, and then there is one every 275 s. */
const SECONDS = 825
const [WARM_UP_S, SAVE_AT, LOST_AFTER_S] = [60, 1000, 45]
const [stop, checkpoint] = [join(root, 'stop'), join(root, 'checkpoint.json')]

const job = (machine, prefix, task) =>
  start(
    machine,
    'run',
    '--dir',
    `s3://lab/${prefix}`,
    '--key',
    'k',
    '--resume',
    'allow',
    ...trainer({ steps: 1e9, pauseMs: 500, stop, ...task }),
  )

const within = (prefix, calls) => calls.filter(({ line }) => line.includes(prefix))

async function resume() {
  await job('lost', 'spot', { checkpoint, saveAt: SAVE_AT }).printed(/saved/)
  await sleep(1000 * LOST_AFTER_S)
  lose('lost')
  await sleep(31_000)
  return within(
    'spot',
    await requestsOf(() => job('next', 'spot', { checkpoint }).printed(/discarded steps/)),
  )
}

async function write() {
  job('node', 'steady', {})
  await sleep(1000 * WARM_UP_S)
  return within('steady', await requestsOf(() => sleep(1000 * SECONDS)))
}

try {
  const [resumed, calls] = await Promise.all([resume(), write()])
  writeFileSync(stop, '')
  await sleep(15_000)
  if (!calls.some(({ line }) => line.includes('/rows/'))) throw new Error('the indexer did not run')
  const commits = within('steady/.heads', proxy.calls).map(({ at }) => at)
  report({
    requests: (calls.length * 3600) / SECONDS,
    sent: (calls.reduce((sum, { sent }) => sum + sent, 0) * 3600) / SECONDS / 1e6,
    'between commits': Math.max(...commits.slice(1).map((at, i) => at - commits[i])) / 1000,
    'resume of a lost machine': resumed.length,
  })
} finally {
  close()
}
