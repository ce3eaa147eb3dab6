// Heals a job: after a hang or a crash, it prints the culprit and restarts all workers in the same run.
// usage: node heal.mts WORKERS python3 train.py
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSession } from 'rankzero/launch'
import { read } from 'rankzero/read'

const RESTARTS = 3
const [count, program = '', ...args] = process.argv.slice(2)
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

/** Returns whether all workers succeeded. The script loads its last checkpoint by itself. */
async function attempt(): Promise<boolean> {
  const workers = Array.from({ length: worldSize }, (_, rank) =>
    spawn(program, args, { env: session.env(rank), stdio: 'inherit' }),
  )
  const exits = workers.map(async (worker, rank) => {
    await once(worker, 'exit')
    session.exited(rank, worker)
    if (worker.exitCode !== 0) for (const other of workers) other.kill()
  })
  await Promise.all(exits)
  return workers.every(({ exitCode }) => exitCode === 0)
}

const printing = printCulprits()
for (let left = RESTARTS; !(await attempt()) && left > 0; left--) await session.restart()
const { id, status } = await session.end()
await printing
console.log(`run ${id} ${status}`)
process.exitCode = status === 'finished' ? 0 : 1
