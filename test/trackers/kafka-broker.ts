/** One Kafka broker for tests, of the jars that Maven Central has; it can be killed and come back. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { join, resolve } from 'node:path'
import type { Admin } from '@platformatic/kafka'
import { Cluster } from '../../lib/backend/kafka/client.ts'
import { ensureTopic } from '../../lib/backend/kafka/topic.ts'
import { accessOf } from '../backend/topic.ts'
import { freePort } from '../backend/servers.ts'
import { sleep } from '../scenario/harness.ts'
import { exclusive } from '../setup/exclusive.ts'

const VERSION = '4.1.2'
const JARS = resolve(import.meta.dirname, `../../.cache/kafka/${VERSION}`)
/** The compiler, unlike the launcher, does not expand `*`. */
const jars = (): string => readdirSync(JARS).filter((name) => name.endsWith('.jar'))
  .map((name) => join(JARS, name)).join(':')
const START_MS = 120_000

const dependency = (group: string, artifact: string, version: string): string =>
  `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId>
<version>${version}</version></dependency>`
const POM = `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>rankzero</groupId><artifactId>kafka-for-tests</artifactId><version>1</version>
<packaging>pom</packaging><dependencies>
${dependency('org.apache.kafka', 'kafka_2.13', VERSION)}
${dependency('org.slf4j', 'slf4j-simple', '1.7.36')}
</dependencies></project>`

function must(command: string, args: readonly string[], cwd?: string): void {
  const done = spawnSync(command, args, { cwd, encoding: 'utf8' })
  const { status, error, stderr, stdout } = done
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? stderr + stdout}`)
}

/** Once per checkout; Java and Maven come from Debian, where they are missing. */
function install(): void {
  if (existsSync(JARS)) return
  const missing = [['java', 'default-jre-headless'], ['mvn', 'maven']].filter(([program]) =>
    spawnSync(program!, ['-version']).status !== 0).map(([, name]) => name!)
  if (missing.length > 0) must('apt-get', ['install', '-y', '--no-install-recommends', ...missing])
  const half = `${JARS}.${process.pid}`
  mkdirSync(half, { recursive: true })
  writeFileSync(join(half, 'pom.xml'), POM)
  const copy = ['dependency:copy-dependencies', '-DoutputDirectory=.', '-DincludeScope=runtime']
  must('mvn', ['-q', '-B', ...copy], half)
  renameSync(half, JARS)
}

export const USER = { name: 'ada', password: 'pass word 4711' }

/** What a hosted cluster enforces: topics `capped-*` may ask for 8 MiB messages, `fixed-*` for no size. */
const POLICY = `
import org.apache.kafka.common.errors.PolicyViolationException;
public class Policy implements org.apache.kafka.server.policy.CreateTopicPolicy {
  public void validate(RequestMetadata request) {
    String bytes = request.configs().get("max.message.bytes"), topic = request.topic();
    long most = topic.startsWith("capped-") ? 8 << 20 : topic.startsWith("fixed-") ? 0 : Long.MAX_VALUE;
    if (bytes != null && Long.parseLong(bytes) > most) throw new PolicyViolationException("too large");
    if (topic.startsWith("forbidden-")) throw new PolicyViolationException("ask the platform team");
  }
  public void configure(java.util.Map<String, ?> configs) {}
  public void close() {}
}`

/** For Kafka's unsecured validator, which checks the subject and the expiry. */
export function tokenFor(seconds: number): string {
  const now = Date.now() / 1000
  const parts = [{ alg: 'none' }, { sub: USER.name, iat: now - 3600, exp: now + seconds }]
  return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.`
}

export class Broker {
  readonly address: string
  /** By TLS, with the certificate `ca`, for USER. */
  readonly closed: string
  readonly ca: string
  /** By TLS and OAUTHBEARER. */
  readonly oauth: string
  /** By TLS, for the holder of `client`. */
  readonly mutual: string
  readonly client: { cert: string; key: string }
  readonly #dir: string
  readonly #port: number
  readonly #controller: number
  #child: ChildProcess | null = null

  private constructor(dir: string, [port = 0, controller = 0, closed, oauth, mutual]: number[]) {
    this.oauth = `127.0.0.1:${oauth}`
    this.mutual = `127.0.0.1:${mutual}`
    this.client = { cert: join(dir, 'client.pem'), key: join(dir, 'client.key') }
    this.closed = `127.0.0.1:${closed}`
    this.ca = join(dir, 'ca.pem')
    this.#dir = dir
    this.#port = port
    this.#controller = controller
    this.address = `127.0.0.1:${port}`
  }

  /** Its data are below `dir`. */
  static async make(dir: string): Promise<Broker> {
    await exclusive(JARS, install)
    const broker = new Broker(dir, await Promise.all(Array.from({ length: 5 }, () => freePort())))
    broker.#configure()
    await broker.start()
    return broker
  }

  #configure(): void {
    const keys = join(this.#dir, 'keys.pem')
    must('openssl', [
      'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=broker',
      '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', keys, '-out', this.ca,
    ])
    appendFileSync(keys, readFileSync(this.ca))
    must('openssl', [
      'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=client',
      '-keyout', this.client.key, '-out', this.client.cert,
    ])
    writeFileSync(join(this.#dir, 'Policy.java'), POLICY)
    must('java', ['-m', 'jdk.compiler/com.sun.tools.javac.Main', '-cp', jars(), 'Policy.java'], this.#dir)
    const listeners = `PLAINTEXT://${this.address},CLOSED://${this.closed},OAUTH://${this.oauth},`
      + `MUTUAL://${this.mutual}`
    const login = 'org.apache.kafka.common.security'
    writeFileSync(join(this.#dir, 'server.properties'), `
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:${this.#controller}
listeners=${listeners},CONTROLLER://127.0.0.1:${this.#controller}
advertised.listeners=${listeners}
listener.security.protocol.map=\
  PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLOSED:SASL_SSL,OAUTH:SASL_SSL,MUTUAL:SSL
inter.broker.listener.name=PLAINTEXT
ssl.keystore.type=PEM
ssl.keystore.location=${keys}
listener.name.mutual.ssl.client.auth=required
listener.name.mutual.ssl.truststore.type=PEM
listener.name.mutual.ssl.truststore.location=${this.client.cert}
listener.name.oauth.sasl.enabled.mechanisms=OAUTHBEARER
listener.name.oauth.oauthbearer.sasl.jaas.config=${login}.oauthbearer.OAuthBearerLoginModule required \
  unsecuredLoginStringClaim_sub="broker";
listener.name.oauth.oauthbearer.connections.max.reauth.ms=${2 ** 40}
create.topic.policy.class.name=Policy
listener.name.closed.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
listener.name.closed.plain.sasl.jaas.config=${login}.plain.PlainLoginModule required \
  user_${USER.name}="${USER.password}";
listener.name.closed.scram-sha-512.sasl.jaas.config=${login}.scram.ScramLoginModule required;
controller.listener.names=CONTROLLER
log.dirs=${join(this.#dir, 'data')}
num.partitions=2
offsets.topic.replication.factor=1
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=2000
broker.heartbeat.interval.ms=500
`)
    const format = ['-cp', `${JARS}/*:.`, 'kafka.tools.StorageTool', 'format', '-t', 'AAAAAAAAAAAAAAAAAAAAAQ']
    const { name, password } = USER
    const scram = ['--add-scram', `SCRAM-SHA-512=[name=${name},password=${password}]`]
    must('java', [...format, '-c', 'server.properties', ...scram], this.#dir)
  }

  async start(): Promise<void> {
    const child = this.#child = spawn('java', [
      '-Xmx512m', '-Xms128m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', '-cp', `${JARS}/*:.`, 'kafka.Kafka',
      'server.properties',
    ], { cwd: this.#dir, stdio: 'ignore' })
    for (const until = Date.now() + START_MS; !await answers(this.#port); await sleep(100)) {
      if (child.exitCode !== null || Date.now() > until) throw new Error('the broker does not start')
    }
  }

  async admin<T>(work: (admin: Admin, cluster: Cluster) => Promise<T>): Promise<T> {
    const cluster = new Cluster([this.address], await accessOf())
    try {
      return await cluster.call(() => work(cluster.admin(20), cluster))
    } finally {
      cluster.close()
    }
  }

  async create(topic: string, settings: Record<string, string>, partitions = 1): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    await this.admin(async (admin, cluster) => {
      await admin.createTopics({ topics: [topic], partitions, configs })
      await ensureTopic(cluster, topic, partitions)
    })
  }

  /** The record batches of a partition, as the broker stored them. */
  batches(topic: string, partition: number): Buffer[] {
    const log = readFileSync(join(this.#dir, 'data', `${topic}-${partition}`, `${'0'.repeat(20)}.log`))
    const batches: Buffer[] = []
    for (let at = 0; at < log.length; at += batches.at(-1)!.length) {
      batches.push(log.subarray(at, at + 12 + log.readInt32BE(at + 8)))
    }
    return batches
  }

  /** Appends a record batch that another client encoded, with a Produce request of version 3. */
  async append(topic: string, partition: number, batch: Buffer): Promise<void> {
    const int = (bytes: number, value: number): Buffer => {
      const buffer = Buffer.alloc(bytes)
      buffer.writeIntBE(value, 0, bytes)
      return buffer
    }
    // Header: API key, version, correlation ID, client ID. Then: transactional ID, acks, timeout.
    const request = Buffer.concat([
      int(2, 0), int(2, 3), int(4, 1), int(2, -1), int(2, -1), int(2, -1), int(4, 10_000),
      int(4, 1), int(2, topic.length), Buffer.from(topic), int(4, 1), int(4, partition),
      // A producer sends a base offset of 0, which the checksum does not cover.
      int(4, batch.length), Buffer.alloc(8), batch.subarray(8),
    ])
    for (const until = Date.now() + START_MS; ; await sleep(100)) {
      const socket = connect(this.#port, '127.0.0.1')
      socket.write(Buffer.concat([int(4, request.length), request]))
      const [response] = await once(socket, 'data') as [Buffer]
      socket.destroy()
      const code = response.readInt16BE(22 + topic.length)
      if (code === 0) return
      // 3 and 6: the broker does not lead the new partition yet.
      if (![3, 6].includes(code) || Date.now() > until) throw new Error(`Produce failed with code ${code}`)
    }
  }

  kill(): void {
    this.#child?.kill('SIGKILL')
    this.#child = null
  }

  dispose(): void {
    this.kill()
    rmSync(this.#dir, { recursive: true, force: true })
  }
}

const answers = (port: number): Promise<boolean> => new Promise((done) => {
  const socket = connect(port, '127.0.0.1', () => {
    socket.destroy()
    done(true)
  })
  socket.on('error', () => { done(false) })
})
