/** The guide's spot recipe as it is printed, on two nodes whose disks are empty at each start. */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { TwoNodes } from '../launchers/two-nodes.ts'
import { kill } from '../scenario/harness.ts'

const GUIDE = readFileSync(join(import.meta.dirname, '../../docs/guide/buckets.md'), 'utf8')
const [, RECIPE = ''] = /## Spot instances[^]*?```py\n([^]*?)```/.exec(GUIDE) ?? []

/** Pauses at a step until SIGTERM, and reports where the job began and what it has learned. */
const SCRIPT = `import hashlib, os, time
${RECIPE.replace('= 1000, 100', '= 60, 10').replace(
  '    stop = ',
  '    while str(step) == os.environ["PAUSE"] and not run.should_stop(): ' +
    'os.write(1, b"paused"), time.sleep(0.2)\n$&',
)}
print("from", first, "weights", hashlib.sha256(model.module.weight.detach().numpy()).hexdigest())`

/** Answers downloads with 503 for nine seconds, or never answers the upload of a checkpoint. */
const PROXY = `let until
http.createServer((request, answer) => {
  const { method, url: path, headers } = request
  const fault = fs.readFileSync("fault", "utf8")
  if (fault === "stall" && headers["content-length"] > 1e6) return console.log("stalled")
  const isThrottled = fault === "throttle" && method === "GET" && path.includes("/blobs/")
  if (isThrottled && Date.now() < (until ??= Date.now() + 9000)) return answer.writeHead(503).end()
  const pass = (got) => got.pipe(answer.writeHead(got.statusCode, got.headers))
  request.pipe(http.request({ port: 9000, method, path, headers }, pass).on("error", () => answer.destroy()))
}).listen(9001)`

it('survives five preemptions and a throttled resume', { timeout: 600_000 }, async (context) => {
  const nodes = await TwoNodes.make(context, 'a bucket')
  nodes.write('train.py', SCRIPT)
  const proxy = nodes.on(2, `exec ${process.execPath} -e '${PROXY}'`)
  const start = (pause: number, fault = '', prefix = 'runs', key = 'llama') => {
    nodes.write('fault', fault)
    return nodes.onBoth(
      `export PAUSE=${pause} AWS_ENDPOINT_URL=http://${nodes.net.ip(2)}:9001; rm -rf /dev/shm/*; ` +
        `export RANKZERO_KEY=${key}; ` +
        `exec rankzero run --dir s3://lab/${prefix} --stop-signal TERM --resume allow -- ` +
        'torchrun --nnodes 2 --node-rank $NODE --master-addr h0 train.py',
    )
  }
  const processes = () =>
    [0, 1].flatMap((node) => ['rankzero', 'train.py'].flatMap((one) => nodes.net.pids(node, one)))
  const loseMachines = async () => {
    await expect.poll(() => processes().map((pid) => kill(pid))).toEqual([])
    for (const disk of ['disk', 'disk-1'].map((name) => join(nodes.place.root, name)))
      for (const name of readdirSync(disk)) rmSync(join(disk, name), { recursive: true })
  }
  const paused = (jobs: ReturnType<typeof start>) =>
    expect.poll(() => jobs.every((job) => job.stdout().includes('paused')), { timeout: 150_000 }).toBe(true)
  const preempt = async (pause: number, first: number, fault = '', key = 'llama') => {
    const jobs = start(pause, fault, 'runs', key)
    await paused(jobs)
    for (const node of [0, 1])
      process.kill(nodes.net.pids(node, ' --stop-signal TERM --resume allow -- ')[0]!)
    const ended = await Promise.all(jobs.map((job) => job.ended))
    for (const { stdout } of ended) expect(stdout).toContain(`from ${first} `)
    expect(ended).toMatchObject([{ code: 143 }, { code: 143 }])
    await loseMachines()
    return ended[0]!.stderr
  }

  await preempt(7, 1)
  // Another training in the same project starts from scratch, and leaves the first one's checkpoint alone.
  await preempt(3, 1, '', 'other')
  expect(await preempt(15, 8, 'throttle')).toContain('waiting for artifact')
  await paused(start(25, 'stall'))
  await expect.poll(proxy.stdout).toContain('stalled')
  await loseMachines()
  expect(await preempt(33, 16)).toMatch(/ckpt-llama:4 .* lost/)
  await preempt(40, 34)
  const resumed = await nodes.ok(...start(0))
  expect(resumed[0]!.stderr).not.toMatch(/pending|not uploaded/)
  const rows = (prefix: string) =>
    nodes.read<{ step: number; value: number }>(`export llama --metric loss --dir s3://lab/${prefix}`, 2)
  const [whole] = await nodes.ok(...start(0, '', 'whole'))
  for (const { stdout } of resumed)
    expect(stdout).toContain(`from 41 ${/weights \w+/.exec(whole!.stdout)![0]}`)
  const losses = (await rows('whole')).map(({ step, value }) => ({ step, value }))
  expect(losses).toHaveLength(60)
  expect(await rows('runs')).toMatchObject(losses)
})
