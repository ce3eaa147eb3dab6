/**
 * A vitest reporter that names the files that have run for too long. No timeout ends a test that blocks its
 * worker, and the other reporters print a file only when it ends.
 */
const OVERDUE_MS = 600_000
const REPEAT_MS = 120_000

export default class Overdue {
  /** @type {Map<string, { since: number, test: string }>} */
  running = new Map()

  onInit() {
    setInterval(() => {
      for (const [file, { since, test }] of this.running) {
        const ms = Date.now() - since
        if (ms > OVERDUE_MS) console.log(`still running after ${Math.round(ms / 1000)} s: ${file} > ${test}`)
      }
    }, REPEAT_MS).unref()
  }

  /** @param {import('vitest/node').TestModule} module */
  onTestModuleQueued({ moduleId }) {
    this.running.set(moduleId, { since: Date.now(), test: 'its setup' })
  }

  /** @param {import('vitest/node').TestCase} test */
  onTestCaseReady({ module, fullName }) {
    const file = this.running.get(module.moduleId)
    if (file !== undefined) file.test = fullName
  }

  /** @param {import('vitest/node').TestModule} module */
  onTestModuleEnd({ moduleId }) {
    this.running.delete(moduleId)
  }
}
