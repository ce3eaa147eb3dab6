/**
 * For floor.cjs: the work that docs/contributing/protocol.md and guarantees.md demand of any implementation,
 * each piece as one call of a library or of the kernel. Nothing is validated, and nothing follows from it.
 */
'use strict'
const { hkdfSync, randomBytes } = require('node:crypto')
const fs = require('node:fs')
const { DatabaseSync } = require('node:sqlite')
const { crc32 } = require('node:zlib')

// The wheel has no compiled part of msgpackr either.
process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED = 'true'
const { pack, unpack } = require('msgpackr')

const { RANKZERO_SHM_DIR: shm, RANKZERO_DIR: dir } = process.env
const instance = randomBytes(16).toString('hex')
const stamp = new Float64Array(1)
/** Beats are due each 500 ms and the holder's file each second. Here they need no timers of their own. */
const [BEAT_ROUNDS, HOLDER_ROUNDS] = [3, 5]
let round = 0

// Keys follow from the run secret; agent and aggregator are each elected by a lock.
hkdfSync('sha256', instance, '', 'rankzero head', 32)
exports.lock = new DatabaseSync(`${dir}/${process.pid}.lock`)
exports.lock.exec('BEGIN EXCLUSIVE')

/** Around the agent's `send`: checksums, control frames, new journals, dead owners, beats. */
exports.ofAgent = (send, rings) => async (batches) => {
  const isBeat = ++round % BEAT_ROUNDS === 0
  if (isBeat) {
    fs.readdirSync(shm)
    for (const { fd } of rings) {
      process.kill(process.ppid, 0)
      fs.writeSync(fd, stamp, 0, 8, 8)
    }
  }
  const beatOf = ({ next }) => ({ instance, alive: true, logged: next, lost: 0, backlog: 0 })
  const frames = isBeat ? [...batches, pack({ sentAt: Date.now(), instances: rings.map(beatOf) })] : batches
  for (const frame of frames) crc32(frame)
  for (const answer of await send(frames)) {
    crc32(answer)
    unpack(answer)
  }
  return batches
}

/** Around the aggregator's `take`: checksums, control frames, the sign that the key's holder lives. */
exports.ofAggregator = (take) => (frames) => {
  for (const frame of frames) crc32(frame)
  const beat = ++round % BEAT_ROUNDS === 0 ? unpack(frames.pop()) : null
  const answers = take(frames).map(() => pack({ instance, seq: round }))
  if (beat !== null) answers.push(pack({ sentAt: beat.sentAt, now: Date.now(), state: 'live' }))
  for (const answer of answers) crc32(answer)
  if (round % HOLDER_ROUNDS === 0) {
    fs.writeFileSync(`${dir}/holder.tmp`, JSON.stringify({ beat: Date.now() }))
    fs.renameSync(`${dir}/holder.tmp`, `${dir}/holder.json`)
  }
  return answers
}
