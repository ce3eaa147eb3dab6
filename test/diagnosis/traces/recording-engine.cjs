/** Runs in an aggregator, and appends each input of its detectors to the file RZ_TRACE. */
const { appendFileSync } = require('node:fs')

const SOURCES = ['failures', 'ending', 'loggedAt', 'loggedNonfinite', 'paces']

const keepNonfinite = (_, value) =>
  typeof value === 'number' && !Number.isFinite(value) ? { nonfinite: String(value) } : value

function write(event) {
  const path = process.env.RZ_TRACE
  if (path !== undefined) appendFileSync(path, `${JSON.stringify(event, keepNonfinite)}\n`)
}

module.exports = (Engine) =>
  class extends Engine {
    #options

    constructor(options) {
      super(options)
      this.#options = options
      write({ openedAt: options.openedAt, onHang: options.onHang })
      const observe = this.processes.observe.bind(this.processes)
      this.processes.observe = (...observed) => {
        write({ observed })
        return observe(...observed)
      }
    }

    check(now, final) {
      write({ now, final, sources: Object.fromEntries(SOURCES.map((name) => [name, this.#options[name]()])) })
      return super.check(now, final)
    }
  }
