/** The C writer and its pure twin: the same bytes, no leaks, and a silent fallback from one to the other. */
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { findPython, pythonFindings } from '../../lib/cli/doctor/python.ts'
import { ownFile, VERSION } from '../../lib/base/package.ts'
import { scratch } from '../journal/helpers.ts'
import { CLIENT, itInEachPython, leave, PYTHON } from './kit.ts'

const BINARY = 'native/build/writer.abi3.so'
const IN_C = { RANKZERO_NATIVE: '1' }
/** The oldest, and one whose None is immortal. */

const mostly = (usual: fc.Arbitrary<string>, weight: number, ...rare: string[]): fc.Arbitrary<string> =>
  fc.oneof({ arbitrary: usual, weight }, fc.constantFrom(...rare))

const value = mostly(
  fc.oneof(fc.double().map((number) => `float('${number}')`), fc.maxSafeInteger().map(String)), 12,
  'True', 'False', '-0.0', "float('nan')", "float('-inf')", '2**53+1', '-2**63', '10**400', 'None', "'text'",
  'Scalar(1)', "{'b': 1, 'c': {'d': 2.5}}",
)
const step = mostly(
  fc.oneof(fc.nat(30).map(String), fc.nat(30).map((n) => `CountedStep(${n})`)), 10,
  'None', 'True', '-1', '2.0', '2.5', '2**53-1', '2**53', '2**64', 'CountedStep(-1)', 'CountedStep(2**53)',
)
const weight = mostly(fc.constantFrom('32', '0.5'), 2, 'None', 'True', '0', '-1', '1e999', "float('nan')")
const names = fc.constantFrom(
  ["'a'"], ["'b'"], ["'a'", "'b'"], ["'b'", "'a'"], ["'a'", "'b'", "'ü'"], ["'ü'", "'m%d' % len('x')"],
  ["'a'", '1'], [],
)
const log = fc.tuple(names, fc.tuple(value, value, value), step, weight).chain(([keys, values, s, w]) => {
  const dict = `{${keys.map((key, i) => `${key}: ${values[i]}`).join(', ')}}`
  const usual = fc.constantFrom('', '', s, `step=${s}`, `${s}, ${w}`, `weight=${w}`, `weight=${w}, step=${s}`)
  const odd = [`${s}, step=3`, `${s}, ${w}, weight=2`, `${s}, ${w}, 1`, 'commit=True']
  return mostly(usual, 15, ...odd).map((rest) => `run.log(${dict}, ${rest})`)
})
/** In two records. The last name varies, so that the first name and the count can mislead. */
const splitLog = fc.tuple(fc.constantFrom('b', 'z'), value, fc.constantFrom('', 'step=7', 'weight=2'))
  .map(([last, number, rest]) =>
    `run.log({**{'w%d' % i: i for i in range(110)}, '${last}': ${number}}, ${rest})`)
/** Most have the names `a` and `g/b`, or ones that a wrong rule would take for them. */
const nestedLog = fc.tuple(value, step).chain(([number, at]) =>
  fc.constantFrom(
    `{'a': 1, 'g': {'b': ${number}}}`, `{'a': 1, 'g/b': ${number}}`, `{'a': 1, 'g': {'b': 2}, 'g/b': 3}`,
    `{'a': 1, 'e': {}, 'g': {'b': 2}}`, `{'a': 1, '': {}, 'g': {'b': 2}}`, `{'g/': 1}`, `{'g': {'': 2}}`,
    `{'g': {1: 2}}`, `(lambda d: d.update(g=d) or d)({'a': 1})`,
  ).map((dict) => `run.log(${dict}, step=${at})`))
const statement = fc.oneof(
  { arbitrary: nestedLog, weight: 8 },
  { arbitrary: log, weight: 30 },
  { arbitrary: splitLog, weight: 3 },
  fc.nat(30).map((to) => `run.resume(${to})`),
  fc.constantFrom('tick[0] += 1', 'tick[0] += 2**40'),
  fc.constant("run.log({'w%d' % i: i for i in range(100)})"),
  mostly(
    fc.constantFrom('drain()', 'run._lifecycle.report()', "run.text('t' * 900)"), 8,
    "run.define('b', best='max')", 'run._lifecycle.write_end(0, None)', 'run.log()',
    "run.log(values={'a': 1})",
  ),
)
const aCase = fc.record({
  ring: fc.constantFrom(4096, 16_384), world: fc.constantFrom(1, 2),
  statements: fc.array(statement, { minLength: 100, maxLength: 250 }),
})

interface Played { times: number[]; states: string[]; inC: number }

itInEachPython('both twins write the same bytes for the same calls', async (program) => {
  const dir = scratch()
  const play = (RANKZERO_NATIVE: string, cases: object[]): Played[] => JSON.parse(execFileSync(
    program, ['-B', '-X', 'dev', join(import.meta.dirname, 'twins.py'), dir],
    {
      env: { PYTHONPATH: CLIENT, RANKZERO_NATIVE }, input: JSON.stringify(cases), encoding: 'utf8',
      maxBuffer: 1 << 28,
    },
  )) as Played[]
  // All cases in one process, as its start costs more than a case.
  const cases = await fc.sample(fc.noBias(aCase), { seed: 1, numRuns: program === PYTHON ? 40 : 8 })
  const compiled = play('1', cases)
  const pure = play('0', cases.map((each, i) => ({ ...each, times: compiled[i]?.times })))
  compiled.forEach(({ states }, i) => { expect(states, `case ${i}`).toEqual(pure[i]?.states) })
  expect(compiled.reduce((sum, { inC }) => sum + inC, 0)).toBeGreaterThan(2 * cases.length)
})

itInEachPython('the C writer shows its signature and docstring, and leaks nothing', (program) => {
  const { stdout, stderr } = leave(`import gc, inspect, sys, rankzero
from rankzero._journal.native import writer
run = rankzero.init()
run._lifecycle._stop.set(); run._lifecycle._thread.join()
print(inspect.isbuiltin(run.log), inspect.signature(run.log), inspect.getdoc(run.log)[:25])
class Stop:
    def item(self): raise KeyboardInterrupt
name, number, step = "m%d" % 1, float("1.5"), int("1000")
values = {name: number}
run.define("best", best="max")
def counts():
    for _ in range(1000):
        run.log(values, step); run.log(values, weight=number); run.log({"m%d" % len(name): number})
        run.log(values, step=step, odd=number); run.log({"best": number})
        run.log({"outer": values}); run.log({"outer": values, "outer/m1": number})
        writer.pack(values, (name,)); writer.pack(values, ("other",))
        try: run.log({name: Stop()})
        except KeyboardInterrupt: pass
    gc.collect()
    shape = run._known[name,]
    held = (None, False, name, number, step, values, run, run._known, run._nested, run._journal,
            run._journal._u8, shape, shape.spans, shape.spans[0], shape.layout, shape.layout.id)
    return [sys.getallocatedblocks(), *map(sys.getrefcount, held)]
counts()
print([(i, b - a) for i, (a, b) in enumerate(zip(counts(), counts())) if abs(b - a) > 500])
`, IN_C, program)
  expect(stdout, stderr)
    .toBe('True (values=None, /, *more, step=None, weight=None, **odd) Logs one value per metric\n[]\n')
})

it('the C writer takes nested dicts, calls without a step and counted steps, with several ranks', () => {
  const { stdout, stderr } = leave(`import rankzero
from rankzero._logger.marks import CountedStep
run = rankzero.init(rank=1, world_size=2)
run._lifecycle._stop.set(); run._lifecycle._thread.join()
run.log({"m": 0}); run.log({"g/m": 0})
run._log = lambda *args, **kwargs: print("in Python")
run.log({"g": {"m": 1}})
run.log({"m": 1}); run.log({"m": 2}, step=CountedStep(7))
print(run._marked_step, run._named_step)
`, IN_C)
  expect(stdout, stderr).toBe('7 -1\n')
})

it('the C writer waits while another thread is inside a call', () => {
  const { journals: [left] } = leave(`import threading, rankzero
run = rankzero.init()
other = threading.Thread(target=lambda: run.log({"m": 3}))
class Slow:
    def item(self):
        other.start(); other.join(0.2)
        return 2
run.log({"m": 0}); run.log({"m": 1}); run.log({"m": Slow()})
other.join()
`, IN_C)
  expect(left?.logged).toEqual([[0, [0]], [1, [1]], [2, [2]], [3, [3]]])
})

it('a bound log() writes nothing into the ring after a fork or the end', () => {
  const { journals, status } = leave(`import os, rankzero
run = rankzero.init()
log = run.log
log({"m": 0}); log({"m": 1})
if os.fork() == 0:
    log({"m": 7}); log({"m": 8}); os._exit(0)
os.wait()
log({"m": 2}); run.end(); log({"m": 9})
`, IN_C)
  expect(status).toBe(0)
  expect(journals.map(({ logged }) => logged.map(([, [m]]) => m))).toEqual([[0, 1, 2], [7, 8]])
})

describe('log() falls back silently, and doctor says why', () => {
  const stamp = (path: string, version = VERSION): void => {
    writeFileSync(`${path}.stamp`, `${version} ${crc32(readFileSync(path))}\n`)
  }
  const forOtherProcessor = (path: string): void => {
    const ELF_MACHINE_AT = 18
    writeFileSync(path, readFileSync(path).fill(22, ELF_MACHINE_AT, ELF_MACHINE_AT + 1))
    stamp(path)
  }
  const changeClient = (from: string, to: string) => (_: string, client: string): void => {
    const file = join(client, 'rankzero/_journal/native.py')
    writeFileSync(file, readFileSync(file, 'utf8').replace(from, to))
  }

  it.each<[string, (path: string, client: string) => void, RegExp | null]>([
    ['not with a good binary', () => undefined, null],
    ['no binary', (path) => { rmSync(path) }, /is not installed/],
    ['no stamp', (path) => { rmSync(`${path}.stamp`) }, /No such file/],
    ['a truncated binary', (path) => { truncateSync(path, 5000) }, /is corrupt/],
    ['another version', (path) => { stamp(path, '0.0.1') }, /built for rankzero 0\.0\.1/],
    ['another processor', forOtherProcessor, /writer\.abi3\.so: /],
    ['a stale build', changeClient('INTERFACE = ', 'INTERFACE = 1 + '), /from different sources/],
    ['objects of another size', changeClient('BYTES = 16', 'BYTES = 32'), /CPython with a GIL/],
  ])('%s', async (_, spoil, why) => {
    const root = scratch('disk')
    const client = join(root, 'lib/python')
    for (const path of ['lib/python', BINARY, `${BINARY}.stamp`]) {
      cpSync(ownFile(path), join(root, path), { recursive: true })
    }
    spoil(join(root, BINARY), client)
    const code = 'import rankzero\nrun = rankzero.init()\nfor m in (5, 6): run.log({"m": m})'
    expect(leave(code, { ...IN_C, PYTHONPATH: client, PYTHONWARNINGS: 'error' }))
      .toMatchObject({ status: 0, stdout: '', stderr: '', journals: [{ logged: [[0, [5]], [1, [6]]] }] })
    const findings = pythonFindings(await findPython({ PATH: '/usr/bin', PYTHONPATH: client }, false))
    expect(findings.map(({ what }) => what)).toEqual(why === null ? [] : [expect.stringMatching(why)])
  })
})
