/** As script_line.py, for a line that mpirun starts in the foreground. */
import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from '../../dist/index.js'

const line = JSON.parse(process.env.LINE)
const [rank, metric] = [Number(process.env.OMPI_COMM_WORLD_RANK), `${line.at}.0`]
const run = line.options[rank] && init({ role: line.role, ...line.options[rank] })
try {
  run?.log({ [metric]: 1 })
  writeFileSync(`${metric}.${rank}`, '')
  for (let other = 0; other < line.world; other++) while (!existsSync(`${metric}.${other}`)) await sleep(20)
  if (line.fails) throw new Error('as planned')
} finally {
  await run?.end()
}
