/** The time from SIGKILL of the aggregator of a live run until its successor has acknowledged a new step. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CLI, daemonEnv, importDist } from '../kit.js'
import { aggregatorArguments } from './operations.js'
import { checkClose } from './values.js'
import { until } from './workspace.js'

const { decodeFrame, encodeFrame, PROTOCOL_VERSION } = await importDist('wire/index.js')
const { connectDealer, readKeys } = await importDist('transport/index.js')
const memoryEnv = await daemonEnv()

/** With 8 ranks, about 8,000 ledger entries: half the interval between snapshots, so the average tail. */
export const TAIL_STEPS = 900

/** Acts as the agent of all ranks: sends their next step, and waits for the acknowledgements. */
async function deliverStep(space, run, { port, ledger }) {
  const { id, meeting, workers } = run
  const hello = {
    agent: meeting,
    host: 'node-0',
    pid: 1,
    run: id,
    meeting,
    protocol: PROTOCOL_VERSION,
    sentAt: Date.now(),
    offset: 0,
    blur: 1,
    instances: workers.map(({ origin, seq, logged }) => ({
      origin,
      first: 1,
      next: seq + 1,
      logged,
      ledger,
    })),
  }
  const keys = readKeys(join(space.env.RANKZERO_LOCK_DIR, `meet-${meeting}.secret`))
  const frames = []
  const dealer = connectDealer({
    host: '127.0.0.1',
    port,
    keys,
    onUp: () => dealer.send(encodeFrame('HELLO', 0, hello)),
    onFrame: (frame) => frames.push(decodeFrame(frame)),
    onDown: () => {},
  })
  try {
    const { type, term, body } = await until('the answer to HELLO', () => frames[0], 1)
    if (type !== 'WELCOME') throw new Error(`the aggregator answered ${type}: ${body.message}`)
    for (const [rank, worker] of workers.entries()) {
      checkClose(`the last record of rank ${rank} after recovery`, body.instances[rank].acked, worker.seq)
      dealer.send(encodeFrame('BATCH', term, run.batchOf(worker, run.steps)))
    }
    run.steps++
    const isAcknowledged = ({ origin, seq }) =>
      frames.some(
        (frame) => frame.type === 'ACK' && frame.body.instance === origin.instance && frame.body.seq === seq,
      )
    await until('the acknowledgements', () => workers.every(isAcknowledged), 1)
  } finally {
    dealer.close()
  }
}

/** Starts an aggregator as an agent would, delivers one step, and kills it. Returns the ms until the kill. */
async function serveOneStep(space, run) {
  const started = performance.now()
  const env = { ...process.env, ...space.env, ...memoryEnv }
  const child = spawn(process.execPath, [CLI, ...aggregatorArguments(run)], { env, stdio: 'ignore' })
  const exited = once(child, 'exit')
  const path = join(run.dir, 'endpoint.json')
  try {
    await deliverStep(
      space,
      run,
      await until('the aggregator', () => {
        if (child.exitCode !== null) throw new Error(`the aggregator exited with ${child.exitCode}`)
        const endpoint = existsSync(path) && JSON.parse(readFileSync(path, 'utf8'))
        return endpoint.pid === child.pid && endpoint
      }),
    )
    return performance.now() - started
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

/** Continues a synced run with a tail that no snapshot covers. Returns an operation that recovers it once. */
export async function makeLive(space, run) {
  run.start().train(TAIL_STEPS).leaveLive()
  await serveOneStep(space, run)
  return () => serveOneStep(space, run)
}
