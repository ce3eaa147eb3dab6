// Runs four trials of two ranks at once, and stops the worse half by their first merged validation loss.
// usage: node search.mts python3 train.py
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSession } from 'rankzero/launch'
import { read } from 'rankzero/read'

const [program = '', ...args] = process.argv.slice(2)

/** A trial that has diverged or crashed is the worst. */
async function firstLoss(run: string): Promise<number> {
  for await (const event of read(run).follow({ metrics: 'val/loss' })) {
    if (event.type === 'row') return event.row.nan + event.row.inf > 0 ? Infinity : Number(event.row.value)
  }
  return Infinity
}

const started = [0.0001, 0.001, 0.01, 0.1].map(async (lr) => {
  const session = await openSession({ project: 'search', name: `lr-${lr}`, worldSize: 2 })
  const workers = [0, 1].map((rank) =>
    spawn(program, [...args, `--lr=${lr}`], { env: session.env(rank), stdio: 'inherit' }),
  )
  const stop = (): void => workers.forEach((worker) => worker.kill())
  const exits = workers.map(async (worker, rank) => {
    await once(worker, 'exit')
    session.exited(rank, worker)
    if (worker.exitCode !== 0) stop()
  })
  const ended = Promise.all(exits).then(() =>
    session.end(workers.every(({ killed }) => killed) ? { signalCode: 'SIGTERM' } : {}),
  )
  return { lr, stop, ended, loss: await firstLoss(session.dir) }
})

const trials = (await Promise.all(started)).sort((a, b) => a.loss - b.loss)
for (const { stop } of trials.slice(trials.length / 2)) stop()
for (const { lr, loss, ended } of trials) {
  console.log(`lr ${lr}: val/loss ${loss.toFixed(3)}, ${(await ended).status}`)
}
