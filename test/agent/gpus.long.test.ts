/** GPU sampling with a simulated nvidia-smi, in the ways that the real one fails. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { GPU_QUERY_MS, GPU_RECHECK_MS } from '../../lib/agent/limits.ts'
import { gpusOf, type GpuReading } from '../../lib/agent/system/core-gpus.ts'
import { Gpus } from '../../lib/agent/system/gpus.ts'
import { Sampler } from '../../lib/agent/system/sampler.ts'

const LOST = 'Unable to determine the device handle for GPU0000:3B:00.0: Unknown Error'

/** Three GPUs. The file `mode` says what happens to a query that includes GPU 1. */
const SCRIPT = `#!/bin/bash
here=\${0%/*}; read -r mode < "$here/mode"; ids=\${4:-0,1,2}
echo "$ids" >> "$here/calls"
[ "$mode" = driver ] && { echo "NVIDIA-SMI has failed because it couldn't reach the driver"; exit 9; }
[[ $mode = all && ,$ids, = *,1,* ]] && { echo '${LOST}'; exit 255; }
[[ $mode = old && $1 = *clocks* ]] && { echo 'Field "clocks.sm" is not a valid field to query.'; exit 2; }
for id in \${ids//,/ }; do
  [ "$id" -gt 2 ] && { echo 'No devices were found'; exit 6; }
  case $id-$mode in
    1-midway) echo '${LOST}'; exit 15;;
    1-omitted) ;;
    1-values) echo '1, [GPU is lost], [GPU is lost], [GPU is lost], [GPU is lost], [GPU is lost]';;
    1-hang) : > "$here/hanging"; exec sleep 600;;
    *) echo "$id, 37, 1024, 24576, 71.5, 55, 1410, 0x0000000000000044, 7, [N/A], GPU-\${id}abc";;
  esac
done
`

let dir: string
let gpus: Gpus
let reports: [message: string, isLoss: boolean][]

const setMode = (mode: string): void => writeFileSync(join(dir, 'mode'), `${mode}\n`)
const calls = (): string[] => readFileSync(join(dir, 'calls'), 'utf8').trim().split('\n')

async function sample(at = 0, visible: (string | undefined)[] = [undefined]): Promise<string[]> {
  const seen: string[] = []
  await gpus.sample(at, visible, ({ names, values }) => {
    if (values[0] === 37) seen.push(names[0]!.split('/')[2]!)
  })
  return seen
}

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-gpus-'))
  writeFileSync(join(dir, 'nvidia-smi'), SCRIPT, { mode: 0o755 })
  setMode('healthy')
  reports = []
  gpus = new Gpus(join(dir, 'nvidia-smi'), (...report) => void reports.push(report))
})
afterEach(() => {
  gpus.close()
  rmSync(dir, { recursive: true })
})

test.each(['all', 'midway', 'omitted', 'values'])('a lost GPU (%s) is reported once', async (mode) => {
  expect(await sample()).toEqual(['0', '1', '2'])
  setMode(mode)
  for (const at of [1, 2, GPU_RECHECK_MS + 1]) expect(await sample(at)).toEqual(['0', '2'])
  expect(reports).toEqual([[expect.stringMatching(/^GPU 1 stopped responding.*still sampled/), true]])
  setMode('healthy')
  expect(await sample(3 * GPU_RECHECK_MS)).toEqual(['0', '1', '2'])
})

test('a GPU that was lost before the run costs one process per sample after the first', async () => {
  setMode('all')
  expect(await sample()).toEqual(['0', '2'])
  const before = calls().length
  expect(await sample(1)).toEqual(['0', '2'])
  expect(calls().slice(before)).toEqual(['0,2'])
  expect(reports).toEqual([[expect.stringContaining(LOST), true]])
})

test('a GPU whose query hangs does not silence the others', async () => {
  await sample()
  setMode('hang')
  // The timeout passes only once a query hangs, however slow the machine is.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const watcher = setInterval(() => {
    if (!existsSync(join(dir, 'hanging'))) return
    rmSync(join(dir, 'hanging'))
    vi.advanceTimersByTime(GPU_QUERY_MS)
  }, 10)
  const seen = await sample(1)
  clearInterval(watcher)
  vi.useRealTimers()
  expect(seen).toEqual(['0', '2'])
  expect(reports).toEqual([[expect.stringMatching(/^GPU 1 stopped responding/), true]])
})

test('a node without a driver gets one note and no search for GPUs', async () => {
  setMode('driver')
  for (const at of [0, 1, GPU_RECHECK_MS + 1]) expect(await sample(at)).toEqual([])
  expect(calls()).toHaveLength(3)
  expect(reports).toEqual([[expect.stringMatching(/^GPU metrics are unavailable.*driver/), false]])
})

test.each<[(string | undefined)[], string[]]>([
  [['2'], ['2']],
  [
    ['2', ' 0'],
    ['0', '2'],
  ],
  [['GPU-1a'], ['1']],
  [['1,-1,2'], ['1']],
  [[''], []],
  [
    ['1', undefined],
    ['0', '1', '2'],
  ],
  [['MIG-5c89'], ['0', '1', '2']],
])('with CUDA_VISIBLE_DEVICES %j, it samples %j', async (visible, sampled) => {
  expect(await sample(0, visible)).toEqual(sampled)
})

test.each([true, false])(
  "another job's lost GPU is not reported (lost before the run: %s)",
  async (isBefore) => {
    if (!isBefore) await sample(0, ['0,2'])
    setMode('all')
    expect([await sample(1, ['0,2']), reports]).toEqual([['0', '2'], []])
  },
)

test('adds the clock, the throttle reasons and the ECC errors that the GPU reports', async () => {
  const seen: GpuReading[] = []
  await gpus.sample(0, ['1'], (gpu) => void seen.push(gpu))
  const { names, values, health } = seen[0]!
  expect(Object.fromEntries(names.map((name, at) => [name, values[at]]).slice(5))).toEqual({
    'sys/gpu/1/clock/sm': 1410,
    'sys/gpu/1/throttle/power': 1,
    'sys/gpu/1/throttle/thermal': 1,
    'sys/gpu/1/throttle/hardware': 0,
    'sys/gpu/1/ecc/corrected': 7,
  })
  expect(health).toEqual({ index: 1, smMHz: 1410, throttles: ['power', 'thermal'], eccCorrected: 7 })
})

test('a driver that lacks a field still gives the basic ones', async () => {
  setMode('old')
  expect([await sample(), reports]).toEqual([['0', '1', '2'], []])
})

test("ranks that each have a GPU 0 get their own GPU's health, or learn that it is hidden", async () => {
  const told: string[] = []
  const users = ['GPU-2abc', 'GPU-7abc'].map((uuid) => ({
    uuid,
    visible: '0',
    device: 0,
    tell: ({ index }: { index: number }) => void told.push(`${uuid} is ${index}`),
    tellHidden: () => void told.push(`${uuid} is hidden`),
  }))
  new Sampler({ PATH: dir }, 0, () => {}, null).sampleGpus([], users, 0, () => {})
  await expect.poll(() => told).toEqual(['GPU-2abc is 2', 'GPU-7abc is hidden'])
})

test('what a GPU does not report under MIG is no metric', () => {
  const [gpu] = gpusOf('0, [N/A], [Insufficient Permissions], [Insufficient Permissions], 71.5, 55')
  expect(gpu).toMatchObject({ names: ['sys/gpu/0/power', 'sys/gpu/0/temperature'], values: [71.5, 55] })
})
