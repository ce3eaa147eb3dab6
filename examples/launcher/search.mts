// Runs four trials of two ranks at once, and stops the worse half by their first merged validation loss.
// The script must call should_stop().
// usage: node search.mts python3 train.py
import { openSession } from 'rankzero/launch'
import { read } from 'rankzero/read'

const command = process.argv.slice(2)

/** A trial that has diverged or crashed is the worst. */
async function firstLoss(run: string): Promise<number> {
  for await (const event of read(run).follow({ metrics: 'val/loss' })) {
    if (event.type === 'row') return event.row.nan + event.row.inf > 0 ? Infinity : Number(event.row.value)
  }
  return Infinity
}

const started = [0.0001, 0.001, 0.01, 0.1].map(async (lr) => {
  const session = await openSession({ project: 'search', name: `lr-${lr}`, worldSize: 2 })
  const ended = session.run([...command, `--lr=${lr}`]).then(() => session.end())
  return { lr, session, ended, loss: await firstLoss(session.dir) }
})

const trials = (await Promise.all(started)).sort((a, b) => a.loss - b.loss)
for (const { session } of trials.slice(trials.length / 2)) session.requestStop()
for (const { lr, loss, ended } of trials) {
  console.log(`lr ${lr}: val/loss ${loss.toFixed(3)}, ${(await ended).status}`)
}
