// How cost grows with restarts, metric names or runs: growth.js SUBJECT, a module of ../growth/.
import { report } from '../kit.js'

const { measure } = await import(`../growth/${process.argv[2]}.js`)

report(await measure())
