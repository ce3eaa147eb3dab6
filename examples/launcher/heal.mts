// Heals a job: after a hang or a crash, it prints the culprit and restarts all workers in the same run.
// usage: node heal.mts WORKERS python3 train.py
import { openSession } from 'rankzero/launch'
import { read } from 'rankzero/read'

const RESTARTS = 3
const [count, ...command] = process.argv.slice(2)
const worldSize = Number(count)

// With `abort`, rankzero saves the stacks of a hung job and kills its workers, so a hang ends like a crash.
const session = await openSession({ project: 'heal', worldSize, onHang: 'abort' })

async function printCulprits(): Promise<void> {
  const printed = new Set<string>()
  for await (const event of read(session.dir).follow({ metrics: [] })) {
    if (event.type !== 'finding' || printed.has(event.finding.id)) continue
    printed.add(event.finding.id)
    console.log(`${event.finding.kind}: ${event.finding.message}`)
  }
}

const printing = printCulprits()
// The script loads its last checkpoint by itself.
for (let left = RESTARTS; (await session.run(command)).failures.length > 0 && left > 0; left--) {
  await session.restart()
}
const { id, status } = await session.end()
await printing
console.log(`run ${id} ${status}`)
process.exitCode = status === 'finished' ? 0 : 1
