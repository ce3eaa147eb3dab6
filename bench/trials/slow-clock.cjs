// Preloaded: slows every clock and timer of a process by one factor. BENCH_CLOCK is "FACTOR ORIGIN_MS".
const promises = require('node:timers/promises')
const { syncBuiltinESMExports } = require('node:module')

const [factor, origin] = process.env.BENCH_CLOCK.split(' ').map(Number)
const [wall, monotonic, sleep] = [Date.now, performance.now.bind(performance), promises.setTimeout]

exports.slowed = (ms) => Math.floor(origin + (ms - origin) / factor)
Date.now = () => exports.slowed(wall())
performance.now = () => monotonic() / factor
// The bundles of the daemons use this in place of `performance`.
process.uptime = () => performance.now() / 1000
promises.setTimeout = (ms, ...rest) => sleep(ms * factor, ...rest)
for (const name of ['setTimeout', 'setInterval']) {
  const real = globalThis[name]
  globalThis[name] = (act, ms = 0, ...rest) => real(act, ms * factor, ...rest)
}
syncBuiltinESMExports()
