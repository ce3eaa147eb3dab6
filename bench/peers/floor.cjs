/**
 * The least that a tracker of rankzero's build does, with none of its code: what Node, ZeroMQ, SQLite and the
 * kernel take. Each 240 ms it reads the rings, sends a batch per rank, commits, sums over ranks, acknowledges
 * and frees. Twice a second it replaces a status file.
 *
 * It has no names, times, checksums, beats, locks, retries, settings or watch of processes; `duties` in the
 * plan adds those of them that are promised.
 *
 * Arguments: ROLE, the plan as JSON, COMMAND. With 3 processes each role has its own; with 2 the supervisor
 * is the agent; with 1 it is the aggregator too, and there is no socket.
 */
'use strict'
const events = require('node:events')
const fs = require('node:fs')

const [ROUND_MS, STATUS_MS] = [240, 500]
const [RING_CELLS, HEADER_CELLS, BATCH_VALUES] = [2 ** 19, 2, 8192]
const { RANKZERO_SHM_DIR: shm, RANKZERO_DIR: dir } = process.env
const [role, given, ...command] = process.argv.slice(2)
const plan = JSON.parse(given)
const { processes, world, metrics } = plan
const ranks = [...Array(world).keys()]
const duties = plan.duties && role !== 'supervisor' ? require('./floor-duties.cjs') : null

/** A batch is float32: rank, first step, values. `link` answers with an acknowledgement for each. */
function agent(link) {
  const rings = ranks.map((rank) => ({ rank, fd: fs.openSync(`${shm}/${rank}`, 'r+'), next: 0 }))
  const [cell, values] = [new Float64Array(1), new Float64Array(BATCH_VALUES)]
  const [slots, most] = [RING_CELLS - HEADER_CELLS, BATCH_VALUES].map((cells) => Math.floor(cells / metrics))
  const batches = ranks.map(() => new Float32Array(2 + BATCH_VALUES))
  const send = duties?.ofAgent(link, rings) ?? link
  let isBehind = false
  const read = (ring) => {
    fs.readSync(ring.fd, cell, 0, 8, 0)
    const slot = ring.next % slots
    const count = Math.min(cell[0] - ring.next, slots - slot, most) * metrics
    if (count === 0) return []
    fs.readSync(ring.fd, values, 0, 8 * count, 8 * (HEADER_CELLS + slot * metrics))
    const batch = batches[ring.rank]
    batch.set([ring.rank, ring.next])
    batch.set(values.subarray(0, count), 2)
    ring.next += count / metrics
    isBehind ||= ring.next < cell[0]
    return [Buffer.from(batch.buffer, 0, 4 * (2 + count))]
  }
  const round = async () => {
    isBehind = false
    const frames = rings.flatMap(read)
    const acks = frames.length > 0 ? await send(frames) : []
    for (const ack of acks) fs.writeSync(rings[ack.readFloatLE(0)].fd, ack, 0, 8, 8)
    setTimeout(() => void round(), isBehind ? 0 : ROUND_MS)
  }
  void round()
}

function aggregator() {
  const db = new (require('node:sqlite').DatabaseSync)(`${dir}/ledger.sqlite`)
  db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = 16')
  db.exec('CREATE TABLE batches(data BLOB)')
  const [begin, insert, commit] = ['BEGIN', 'INSERT INTO batches VALUES (?)', 'COMMIT']
    .map((sql) => db.prepare(sql))
  const [sums, batch] = [Array(metrics).fill(0), new Float32Array(2 + BATCH_VALUES)]
  const bytes = new Uint8Array(batch.buffer)
  let [points, shownAt] = [0, 0]
  return (frames) => {
    begin.run()
    for (const frame of frames) insert.run(frame)
    commit.run()
    for (const frame of frames) {
      bytes.set(frame)
      const count = frame.length / 4 - 2
      for (let i = 0; i < count; i++) sums[i % metrics] += batch[2 + i]
      points += count
    }
    if (Date.now() - shownAt >= STATUS_MS) {
      shownAt = Date.now()
      fs.writeFileSync(`${dir}/status.tmp`, JSON.stringify({ points, sums }))
      fs.renameSync(`${dir}/status.tmp`, `${dir}/status.json`)
    }
    return frames.map((frame) => frame.subarray(0, 8))
  }
}

/** With CURVE, as other users of a machine reach its loopback. */
async function serve() {
  const { Router, curveKeyPair } = require('zeromq')
  const take = duties ? duties.ofAggregator(aggregator()) : aggregator()
  const { publicKey, secretKey } = curveKeyPair()
  const socket = new Router({ curveServer: true, curveSecretKey: secretKey })
  await socket.bind('tcp://127.0.0.1:0')
  fs.writeSync(1, JSON.stringify({ address: socket.lastEndpoint, serverKey: publicKey }))
  for await (const [peer, ...frames] of socket) await socket.send([peer, ...take(frames)])
}

function connect({ address, serverKey }) {
  const { Dealer, curveKeyPair } = require('zeromq')
  const { publicKey: curvePublicKey, secretKey: curveSecretKey } = curveKeyPair()
  const socket = new Dealer({ curveServerKey: serverKey, curvePublicKey, curveSecretKey, linger: 0 })
  socket.connect(address)
  agent((frames) => socket.send(frames).then(() => socket.receive()))
}

async function supervise() {
  const { spawn } = require('node:child_process')
  const start = (name, more) => {
    const args = [...process.execArgv, __filename, name, JSON.stringify({ ...plan, ...more })]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    process.on('exit', () => child.kill())
    return child.on('exit', () => process.exit(1))
  }
  for (const rank of ranks) fs.ftruncateSync(fs.openSync(`${shm}/${rank}`, 'w'), 8 * RING_CELLS)
  const head = processes > 1 && JSON.parse(await events.once(start('aggregator').stdout, 'data'))
  if (processes === 1) agent(aggregator())
  else if (processes === 2) connect(head)
  else start('agent', head)
  const exits = await Promise.all(ranks.map((RANK) => events.once(
    spawn(command[0], command.slice(1), { env: { ...process.env, RANK }, stdio: 'inherit' }), 'exit')))
  const { points } = JSON.parse(fs.readFileSync(`${dir}/status.json`))
  process.exit(points > 0 && exits.every(([status]) => status === 0) ? 0 : 1)
}

void { supervisor: supervise, aggregator: serve, agent: connect }[role](plan)
