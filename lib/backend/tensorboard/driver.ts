import { dirname, join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { hostName } from '../../base/platform.ts'
import type { Driver } from '../driver.ts'
import { tensorboardBackend } from './index.ts'

export const driver: Driver = {
  place: ({ run, dir, settings: { tensorboardDir, rankSeries } }) => ({
    dir: tensorboardDir === null ? join(dir, 'tensorboard') : join(tensorboardDir, run), run, rankSeries,
    logdir: tensorboardDir ?? dirname(dir), at: `${wallMs()}`, ranks: 'runs',
    host: hostName(),
  }),
  open: (place, _, dir) => tensorboardBackend(place, dir),
}
