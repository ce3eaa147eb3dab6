/** Files and values as people have them, in both clients. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, python, script } from '../python/kit.ts'
import { CLI, Place } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const PROGRAMS = {
  Python: `
import rankzero, sys
run = rankzero.init(config={"db": {"password": "hush"}})
for name in "semicolons", "tabs": run.table(name, "~/%s.csv" % name)
run.table("odd", [["a" + chr(0xd800)]], ["text"])
run.audio("integers", [0, 1000, -20000])
run.asset("absent.bin")
run.confusion("classes", [1, 2, 3], [1, 2, 3], labels=[1, 2, 3], step=0)
run.confusion("dense", [[1 + (a * b) % 97 for b in range(1000)] for a in range(1000)], None, step=0)
run.params({"large": ["x" * 1000] * 2000, "small": 1})
for at in range(1002): run.tags(["t%d" % at])
sys.stderr.write("\\router 0")
for at in range(50): sys.stderr.write("\\n\\rinner %d\\x1b[A" % at)
sys.stderr.write("\\router 1\\n")`,
  Node: `
import { init } from '${join(CLI, '../../index.js')}'
const run = init({ config: { db: { password: 'hush' } } })
for (const name of ['semicolons', 'tabs']) run.table(name, '~/' + name + '.csv')
run.table('odd', [['a' + String.fromCharCode(0xd800)]], { columns: ['text'] })
run.audio('integers', [0, 1000, -20000])
run.asset('absent.bin')
run.confusion('classes', [1, 2, 3], [1, 2, 3], { labels: [1, 2, 3], step: 0 })
const upTo = (n, make) => Array.from({ length: n }, (_, at) => make(at))
run.confusion('dense', upTo(1000, (a) => upTo(1000, (b) => 1 + (a * b) % 97)), null, { step: 0 })
run.params({ large: upTo(2000, () => 'x'.repeat(1000)), small: 1 })
upTo(1002, (at) => run.tags(['t' + at]))
process.stderr.write('\\router 0')
upTo(50, (at) => process.stderr.write('\\n\\rinner ' + at + '\\x1b[A'))
process.stderr.write('\\router 1\\n')`,
}

it.each(['Python', 'Node'] as const)(
  '%s stores what it is given, or says what it does not',
  async (language) => {
    writeFileSync(
      join(place.root, 'semicolons.csv'),
      '\ufefffile;loss;ids\r\na.png;3,25;1,2\r\nb.png;4;x\r\n',
    )
    writeFileSync(join(place.root, 'tabs.csv'), 'file\tnote\na.png\tone, two\n')
    const path = script(place, PROGRAMS[language], language === 'Node' ? 'main.mjs' : 'main.py')
    const command = [
      'run',
      '--exit-timeout',
      '60',
      '--',
      language === 'Node' ? process.execPath : PYTHON,
      path,
    ]
    const { code, stderr } = await place.run(command, { ...envOf(place), HOME: place.root })
    expect(code, stderr).toBe(0)
    for (const words of ['hyperparameter db.password', "'large' exceeds", "tag 't1000'"]) {
      expect([words, stderr.split(words).length - 1]).toEqual([words, 1])
    }
    const run = read('latest', { dir: place.dir })
    const files = Object.fromEntries(
      run.assets.map(({ name, path: stored }) => [name, readFileSync(stored!)]),
    )
    expect(['semicolons', 'tabs', 'odd'].map((name) => String(files[`${name}.csv`]))).toEqual([
      'file,loss,ids\na.png,3.25,"1,2"\nb.png,4,x\n',
      'file,note\na.png,"one, two"\n',
      'text\na\ufffd\n',
    ])
    expect([44, 46, 48].map((at) => files['integers.wav']!.readInt16LE(at))).toEqual([0, 1000, -20_000])
    const [classes, dense] = [...run.confusions()].map(({ matrix }) => matrix)
    expect(classes?.join(' ')).toBe('1,0,0 0,1,0 0,0,1')
    expect([dense?.length, dense?.every((row, a) => row.every((n, b) => n === 1 + ((a * b) % 97)))]).toEqual([
      1000,
      true,
    ])
    expect(run.params).toMatchObject({ large: '[too large]', small: 1 })
    expect((await place.run(['status'])).stdout).toMatch(/^not logged .*absent.bin/m)
    const bars = (await place.run(['console'])).stdout.match(/(inner|outer) \d+/g)
    expect(bars).toEqual(['outer 1', 'inner 49'])
  },
)

it('a path in a configuration file may have variables, which must be set', async () => {
  writeFileSync(join(place.root, 'c.json'), '{"dir": "${SCRATCH}/$$runs", "mlflowUrl": "localhost:5000"}')
  const show = (env: object) =>
    place.run(['config', 'show', '--config', 'c.json'], { RANKZERO_DIR: '', ...env })
  expect((await show({ SCRATCH: '/data' })).stdout).toMatch(/\/data\/\$runs[^]*http:\/\/localhost:5000/)
  const { stdout, stderr } = await show({ SCRATCH: '' })
  expect(stdout + stderr).toContain('the variable SCRATCH is not set')
})

it('a batch of audio clips is refused', () => {
  const code = `from rankzero._media.media import audio_of
for clips in [[0.5] * 100] * 16, [[[0.5] * 100]] * 2:
    try: audio_of(clips, 8000)
    except ValueError as error: print(error)
print(audio_of([[[0.5] * 100]], 8000) == audio_of([0.5] * 100, 8000))`
  expect(python(code)).toMatch(/batch of 16 clips.*\n.*batch of 2 clips.*\nTrue/)
})

it('runs() is a list, and read() reaches every asset', async () => {
  const path = script(
    place,
    `
import rankzero
for count in 1005, 0:
    with rankzero.init(name="n%d" % count) as run:
        for at in range(count): run.asset(b"%d" % at, name="a%d" % at)
runs = rankzero.runs()
names = lambda some: [one["name"] for one in some._summaries]
runs.reverse()
print(names(runs), names(runs[1:]), names(runs[:1] + [rankzero.read("n1005")]), len(runs[1].assets))`,
  )
  const { stdout, stderr } = await place.run([PYTHON, path], envOf(place))
  expect(stdout, stderr).toBe("['n0', 'n1005'] ['n1005'] ['n0', 'n1005'] 1005\n")
  expect(read('n1005', { dir: place.dir }).assets).toHaveLength(1005)
})

it('define(best=) between calls looks only at its own metric', () => {
  const code = `from rankzero._logger import shapes, summary
calls, among = [], summary.Bests.among
summary.Bests.among = lambda self, names: calls.append(names) or among(self, names)
all = shapes.Shapes(lambda layout: None)
wide = all.of(("m1", "other", "m2"))
for at in range(5000):
    all.define_best("m%d" % at, "max"); all.of(("m%d" % at,))
all.define_best("m1", "min")
all.take_bests(wide, (1, 2, 3), 0)
print(len(calls), sorted(map(tuple, wide.best)))`
  expect(python(code).trim()).toBe("5002 [(0, 'm1', False), (2, 'm2', True)]")
})
