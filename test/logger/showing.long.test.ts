/** Media of a Node rank and a Python rank in one job. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'

const SVG = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9"><text y="9">µ</text></svg>'
const JPEG = Buffer.from('ffd8ffe000104a464946', 'hex')
const TEXTS = ['=1+1', '-3', '-3 m', 'a,"b"', 'two\nlines', ' @x', "'=1", '', 'µ', '＝1', 'Infinity']
/** In Python as in JavaScript. */
const NUMBERS = '[0.1, 1e-05, 1e-07, 1.5e-300, 1e16, 1.2345678901234567e20, 1e21, 123456.5, -0.0, 5e-324, 3]'

const IN_PYTHON = `
import math, rankzero
run = rankzero.init()
noise = [(i * i * 31 + i // 7) % 256 for i in range(96 * 64 * 3)]
rows = [[noise[3 * (y * 96 + x):][:3] for x in range(96)] for y in range(64)]
run.image("noise", rows, step=1, caption="as it is")
run.image("halves", [[i / 10 for i in range(11)]], step=1)
run.image("range", [[-2.5, 0.3, math.nan, math.inf, 7.7, 1 / 3]], step=1)
run.image("alpha", [[[0, 128, 255, 255], [300, -4, 7, 0]]], step=1)
run.image("photo", "photo.bin", step=1)
run.image("bytes", open("photo.bin", "rb").read(), step=1)
run.figure("chart", ${JSON.stringify(SVG)}, step=1)
run.figure("page", "<!doctype html><p>µ", step=1)
run.audio("mono", [math.sin(i / 9) * 1.1 for i in range(900)] + [math.nan, 0.5, -0.5], rate=8000, step=1)
run.audio("stereo", [[0, 0.1], [0.2, 0.3], [-0.4, -1]], step=1)
rows = [[each, None, True, 2] for each in ${JSON.stringify(TEXTS)}]
run.table("texts", rows, columns=["=a", "b", "c", "d"], step=1)
run.table("numbers", [[each] for each in ${NUMBERS} + [math.nan, math.inf, -math.inf, None]], step=1)
run.table("objects", [{"a": 1.0, "b": [1, "x"]}, {"a": {"k": 2}, "c": False}], step=1)
run.image("mask", [[True, False]], step=1)
run.image("signed", [[-0.5, 0.0, 0.5]], step=1)
run.image("levels", [[20.0, 100.5, 200.0]], step=1)
run.table("columns", {"id": [2**70, -1], "nested": [{"n": [2**70, math.nan, 1.0]}, None]}, step=1)
run.table("sparse", [{"constructor": 1}, {"b": 2}], step=1)
run.table("file", "scores.TSV", step=1)
`
const IN_NODE = `
import { readFileSync } from 'node:fs'
import { init } from ${JSON.stringify(resolve(import.meta.dirname, '../../dist/index.js'))}
const run = init()
const noise = Uint8Array.from({ length: 96 * 64 * 3 }, (_, i) => (i * i * 31 + Math.floor(i / 7)) % 256)
run.image('noise', { data: noise, width: 96, height: 64 }, { step: 1, caption: 'as it is' })
const halves = Float64Array.from({ length: 11 }, (_, i) => i / 10)
run.image('halves', { data: halves, width: 11, height: 1 }, { step: 1 })
run.image('range', { data: [-2.5, 0.3, NaN, Infinity, 7.7, 1 / 3], width: 6, height: 1 }, 1)
const alpha = [0, 128, 255, 255, 300, -4, 7, 0]
run.image('alpha', { data: alpha, width: 2, height: 1, channels: 4 }, { step: 1 })
run.image('photo', 'photo.bin', { step: 1 })
run.image('bytes', readFileSync('photo.bin'), { step: 1 })
run.figure('chart', ${JSON.stringify(SVG)}, { step: 1 })
run.figure('page', '<!doctype html><p>µ', { step: 1 })
const mono = Array.from({ length: 900 }, (_, i) => Math.sin(i / 9) * 1.1)
run.audio('mono', [...mono, NaN, 0.5, -0.5], { rate: 8000, step: 1 })
run.audio('stereo', [0, 0.1, 0.2, 0.3, -0.4, -1], { channels: 2, step: 1 })
run.table('texts', ${JSON.stringify(TEXTS)}.map((each) => [each, null, true, 2]),
  { columns: ['=a', 'b', 'c', 'd'], step: 1 })
run.table('numbers', [...${NUMBERS}, NaN, Infinity, -Infinity, null].map((each) => [each]), { step: 1 })
run.table('objects', [{ a: 1, b: [1, 'x'] }, { a: { k: 2 }, c: false }], { step: 1 })
run.image('mask', { data: [true, false], width: 2, height: 1 }, { step: 1 })
run.image('signed', { data: [-0.5, 0, 0.5], width: 3, height: 1 }, { step: 1 })
run.image('levels', { data: Float32Array.of(20, 100.5, 200), width: 3, height: 1 }, { step: 1 })
run.table('columns', { id: [2n ** 70n, -1], nested: [{ n: [2n ** 70n, NaN, 1] }, null] }, { step: 1 })
run.table('sparse', [new Map([['constructor', 1]]), { b: 2 }], { step: 1 })
run.table('file', 'scores.TSV', { step: 1 })
`

it('a Node rank and a Python rank that show the same have one file of each', async () => {
  const place = new Place()
  try {
    writeFileSync(join(place.root, 'photo.bin'), JPEG)
    writeFileSync(join(place.root, 'scores.TSV'), '\ufeffµ\tb\r\n"x\ty"\t=1\r\n\r\n-inf\t', 'utf16le')
    const [one, other] = [script(place, IN_PYTHON), script(place, IN_NODE, 'train.mjs')]
    const each = `[ $RANKZERO_RANK = 1 ] && exec ${process.execPath} ${other}; exec ${PYTHON} ${one}`
    const done = await place.run(['run', '--nproc', '2', '--', 'sh', '-c', each], envOf(place))
    expect([done.code, done.stderr.match(/not logged|Error: /g)], done.stderr).toEqual([0, null])
    expect(done.stderr).toMatch(/image: NaN or infinite values/)
    const { newest } = place.status().assets!
    expect(newest.map(({ name, type }) => `${type} ${name}`).sort()).toEqual([
      'audio mono.wav',
      'audio stereo.wav',
      'html page.html',
      'image alpha.png',
      'image bytes.jpg',
      'image chart.svg',
      'image halves.png',
      'image levels.png',
      'image mask.png',
      'image noise.png',
      'image photo.jpg',
      'image range.png',
      'image signed.png',
      'table columns.csv',
      'table file.csv',
      'table numbers.csv',
      'table objects.csv',
      'table sparse.csv',
      'table texts.csv',
    ])
    const fileOf = (name: string) =>
      readFileSync(join(place.dir, '.assets', newest.find((asset) => asset.name === name)!.sha256!), 'utf8')
    expect(fileOf('texts.csv').split('\n').slice(0, 4)).toEqual([
      "'=a,b,c,d",
      "'=1+1,,true,2",
      '-3,,true,2',
      "'-3 m,,true,2",
    ])
    expect(fileOf('objects.csv')).toBe('a,b,c\n1,"[1,""x""]",\n"{""k"":2}",,false\n')
    expect(fileOf('columns.csv')).toBe(`id,nested\n${2n ** 70n},"{""n"":[${2n ** 70n},""NaN"",1]}"\n-1,\n`)
    expect(fileOf('sparse.csv')).toBe('constructor,b\n1,\n,2\n')
    expect(fileOf('file.csv')).toBe("µ,b\nx\ty,'=1\n-Infinity,\n")
  } finally {
    place.dispose()
  }
})
