// node bench/draw.js RESULT.json: writes the page beside it.
// node bench/draw.js --readme: draws the README's figure from the published results, and updates its caption.
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { benchPath, pageBeside } from './kit.js'
import { figureOf, pageOf } from './page.js'
import { readmeWords } from './report.js'

const { values, positionals: [path] } = parseArgs({
  allowPositionals: true, options: { readme: { type: 'boolean', default: false } },
})
const read = (file) => JSON.parse(readFileSync(file, 'utf8'))

if (values.readme) {
  const result = read(benchPath('results/steady.json'))
  const { machine, date } = result
  const where = `${machine.cores} × ${machine.cpu}, ${date.slice(0, 10)}`
  const figure = benchPath('results/cpu.svg')
  writeFileSync(figure, figureOf(result, `Lower is better. ${where}, bench/results/steady.json`))
  const readme = benchPath('../README.md')
  writeFileSync(readme, readmeWords(readFileSync(readme, 'utf8'), result))
  console.log(figure, readme)
} else {
  writeFileSync(pageBeside(path), pageOf(read(path)))
  console.log(pageBeside(path))
}
