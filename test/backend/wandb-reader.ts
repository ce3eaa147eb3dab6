/** Run files of W&B, read by W&B's own Python code: the last version that had a reader in Python. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect } from 'vitest'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'

const CACHE = resolve(import.meta.dirname, '../../.cache')
const VERSION = '0.28.0'
const READER = join(CACHE, `wandb-reader-${VERSION}`)

/** Its messages and its reader, without all else of the package. */
const UNPACK = `
import sys, zipfile
with zipfile.ZipFile(sys.argv[1]) as wheel:
    wheel.extractall(sys.argv[2], [
        name for name in wheel.namelist()
        if name.startswith("wandb/proto/") or name == "wandb/sdk/internal/datastore.py"])`

function install(): void {
  if (existsSync(READER)) return
  const dir = mkdtempSync(join(CACHE, 'wandb-'))
  const argv = ['-m', 'pip', 'download', '-q', '--no-deps', '-d', dir, `wandb==${VERSION}`]
  execFileSync(VENV_PYTHON, argv, { stdio: 'pipe' })
  const wheel = join(dir, readdirSync(dir)[0]!)
  execFileSync(VENV_PYTHON, ['-c', UNPACK, wheel, join(dir, 'reader')])
  if (!existsSync(READER)) renameSync(join(dir, 'reader'), READER)
  rmSync(dir, { recursive: true })
}

const READ = `
import json, sys
from google.protobuf.json_format import MessageToDict
from wandb.proto.wandb_internal_pb2 import Record
from wandb.sdk.internal.datastore import DataStore
store = DataStore()
store.open_for_scan(sys.argv[1])
values = lambda items: {item.key: json.loads(item.value_json) for item in items}
out = {"order": [], "history": [], "summary": {}, "config": {}, "output": [], "stats": [], "files": []}
while (data := store.scan_data()) is not None:
    record = Record()
    record.ParseFromString(data)
    kind = record.WhichOneof("record_type")
    if out["order"][-1:] != [kind]: out["order"].append(kind)
    if kind == "history":
        assert record.history.step.num == values(record.history.item)["_step"]
        out["history"].append(values(record.history.item))
    elif kind == "summary": out["summary"].update(values(record.summary.update))
    elif kind == "run":
        out["config"].update(values(record.run.config.update))
        out["run"] = MessageToDict(record.run, preserving_proto_field_name=True)
    elif kind == "output_raw": out["output"].append(record.output_raw.line)
    elif kind == "stats": out["stats"].append(values(record.stats.item))
    elif kind == "files": out["files"] += [item.path for item in record.files.files]
    elif kind == "metric": out.setdefault("axes", {})[record.metric.name] = record.metric.step_metric
    elif kind == "exit": out["exit"] = record.exit.exit_code
# JSON of JavaScript has no NaN.
print(json.dumps(json.loads(json.dumps(out), parse_constant=str)))`

export interface WandbRead {
  /** Kinds of records, without repeats. */
  order: string[]
  history: Record<string, unknown>[]
  summary: Record<string, unknown>
  config: Record<string, unknown>
  run: Record<string, unknown>
  output: string[]
  stats: Record<string, number>[]
  files: string[]
  exit?: number
  /** The `step_metric` of each metric that has one. */
  axes?: Record<string, string>
}

/** `dir`: a run directory of W&B. */
export function readWandb(dir: string): WandbRead {
  install()
  const path = join(dir, readdirSync(dir).find((name) => name.endsWith('.wandb'))!)
  const env = { ...process.env, PYTHONPATH: READER }
  const text = execFileSync(VENV_PYTHON, ['-c', READ, path], { env, encoding: 'utf8', maxBuffer: 1 << 30 })
  return JSON.parse(text) as WandbRead
}

/** The one run directory of W&B in that of the newest run. */
export function wandbDirOf(place: Place): string {
  const parent = join(place.dir, place.runs().at(-1)!, 'wandb')
  // W&B's program has its own logs beside it.
  const names = readdirSync(parent).filter((name) => name.includes('run-'))
  expect(names).toEqual([expect.stringMatching(/^offline-run-\d{8}_\d{6}-[a-z0-9]{8}$/)])
  return join(parent, names[0]!)
}

/** What is there is what the run has: one record for each step, in their order, as the ledger has it. */
export function expectWhole(place: Place): WandbRead {
  const read = readWandb(wandbDirOf(place))
  const wanted = new Map<number, Record<string, unknown>>()
  for (const { metric, step, value, min, max, std, count } of place.rows()) {
    const differing = { [`${metric}/min`]: min, [`${metric}/max`]: max, [`${metric}/std`]: std }
    wanted.set(step, { ...wanted.get(step), [metric]: value, ...count > 1 ? differing : {} })
  }
  const steps = [...wanted.keys()].sort((a, b) => a - b)
  expect(steps.length).toBeGreaterThan(0)
  expect(read.history.map(({ _step }) => _step)).toEqual(steps)
  for (const line of read.history) {
    const metrics = Object.entries(line).filter(([name]) => !/^_|^rankzero\/step$|\/coverage$/.test(name))
    const step = Number(line['_step'])
    expect(Object.fromEntries(metrics), `step ${step}`).toEqual(wanted.get(step))
  }
  return read
}
