// Two stages, a crash, a retry with another learning rate, and a tracker that is down until the job has ended.
import { writeFileSync } from 'node:fs'
import { openSession, type SessionOptions } from 'rankzero/launch'
import { read } from 'rankzero/read'

// @ts-expect-error The types must refuse a misspelled name.
export const mistyped: SessionOptions[] = [{ backend: 'mlfow' }, { take: ['wandb'] }]
export const accepted: SessionOptions = {
  backend: 'mlflow,wandb',
  take: 'wandb+',
  resume: String(process.pid),
}

const session = await openSession({
  project: 'p',
  key: 'llama',
  worldSize: 2,
  backend: 'mlflow',
  exitTimeout: 30,
})
const rows: Record<string, number> = {}
const following = (async () => {
  for await (const event of session.follow({ allRuns: true, metrics: 'loss' }))
    if (event.type === 'row') rows[event.run] = Math.max(rows[event.run] ?? 0, event.row.step)
})()
const train = (stage: string, lr: string) => session.run([process.execPath, 'stage.js', stage, lr])
const launches = [await train('pretrain', '1')]
await session.restart()
launches.push(await train('pretrain', '0.1'), await train('finetune', process.argv[2] ?? '0.1'))
const ended = await session.end()
await following
writeFileSync('tracker-is-up', '')
const synced = await session.sync()
console.log(JSON.stringify({ launches, ended, synced, rows, history: read(ended.id).launches }))
process.exitCode = synced.status === 'finished' ? 0 : 1
