// Preloaded: SIGKILL at the KILL_AT-th change to a derived file, half-way into a write.
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')

let left = Number(process.env.KILL_AT)
for (const name of ['mkdirSync', 'writeFileSync', 'renameSync', 'rmSync']) {
  const real = fs[name]
  fs[name] = (path, ...rest) => {
    if (/\/(derived|points|superseded|rows)(\/|$)/.test(path) && --left === 0) {
      if (name === 'writeFileSync') real(path, rest[0].subarray(0, rest[0].length >> 1))
      process.kill(process.pid, 'SIGKILL')
    }
    return real(path, ...rest)
  }
}
syncBuiltinESMExports()
