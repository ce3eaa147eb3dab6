/**
 * The real OpenTelemetry Collector, made as its makers have it done: their builder writes a small Go program
 * of the parts that one wants. It is in .cache/ once it is built, which takes minutes.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../backend/servers.ts'
import { sleep } from '../scenario/harness.ts'
import { CACHE, goDirectory } from './go.ts'
import { exclusive } from '../setup/exclusive.ts'

const [VERSION, STABLE] = ['v0.166.0', 'v1.72.0']
const HOME = join(CACHE, `otelcol-${VERSION}`)
const PROGRAM = join(HOME, 'otelcol')
const START_MS = 60_000

const PARTS = `
dist: { name: otelcol, output_path: ./build }
conf_resolver: { default_uri_scheme: file }
receivers:
  - gomod: go.opentelemetry.io/collector/receiver/otlpreceiver ${VERSION}
exporters:
  - gomod: github.com/open-telemetry/opentelemetry-collector-contrib/exporter/fileexporter ${VERSION}
providers:
  - gomod: go.opentelemetry.io/collector/confmap/provider/fileprovider ${STABLE}
`

function install(): void {
  if (existsSync(PROGRAM)) return
  const unfinished = `${HOME}.unfinished`
  rmSync(unfinished, { recursive: true, force: true })
  mkdirSync(unfinished, { recursive: true })
  writeFileSync(join(unfinished, 'builder.yaml'), PARTS)
  const builder = `go.opentelemetry.io/collector/cmd/builder@${VERSION}`
  const env = { ...process.env, PATH: `${goDirectory()}${process.env['PATH']}` }
  execFileSync('go', ['run', builder, '--config=builder.yaml'], { cwd: unfinished, env, stdio: 'ignore' })
  mkdirSync(HOME, { recursive: true })
  renameSync(join(unfinished, 'build/otelcol'), PROGRAM)
  rmSync(unfinished, { recursive: true })
}

/** Writes what it takes to metrics.json and logs.json. It answers when that is written. */
export class OtelCollector {
  readonly metrics: string
  readonly logs: string
  private readonly config: string
  private port = 0
  private child: ChildProcess | null = null

  constructor(dir: string) {
    this.metrics = join(dir, 'metrics.json')
    this.logs = join(dir, 'logs.json')
    this.config = join(dir, 'collector.yaml')
  }

  get url(): string { return `http://127.0.0.1:${this.port}` }

  async start(): Promise<this> {
    await exclusive(HOME, install)
    this.port ||= await freePort()
    // A file that is rotated is written at once, and goes on after a restart.
    const file = (path: string): string => `{ path: ${path}, rotation: { max_megabytes: 100000 } }`
    writeFileSync(this.config, `
receivers: { otlp: { protocols: { http: { endpoint: '127.0.0.1:${this.port}' } } } }
exporters: { file/metrics: ${file(this.metrics)}, file/logs: ${file(this.logs)} }
service:
  telemetry: { metrics: { level: none }, logs: { level: error } }
  pipelines:
    metrics: { receivers: [otlp], exporters: [file/metrics] }
    logs: { receivers: [otlp], exporters: [file/logs] }
`)
    const child = this.child = spawn(PROGRAM, ['--config', `file:${this.config}`], { stdio: 'inherit' })
    for (const until = Date.now() + START_MS; ; await sleep(100)) {
      if (await fetch(this.url).catch(() => null)) return this
      if (Date.now() > until || child.exitCode !== null) throw new Error('the collector does not start')
    }
  }

  async kill(): Promise<void> {
    const { child } = this
    this.child = null
    if (child === null || child.exitCode !== null) return
    const gone = new Promise((done) => child.once('exit', done))
    child.kill('SIGKILL')
    await gone
  }
}
