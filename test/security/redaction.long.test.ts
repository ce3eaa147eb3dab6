/** Real jobs that pass credentials in every way that is recorded. */
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { cleanups, expectNowhere, filesBelow, place } from './kit.ts'

const SECRET = 'planted0secret0value'
const OF_ENVIRONMENT = 'inherited0secret0value'
const FORMS = [SECRET, OF_ENVIRONMENT].map((secret) => Buffer.from(secret))

const PYTHON = `import os, sys, rankzero
secret = sys.argv[-1]
run = rankzero.init(config={"hub": {"token": secret}, "max_tokens": 5},
                    notes="api_key=" + secret, capture=True)
run.log({"loss": 1.0}, step=0)
run.params({"argv": sys.argv[1:], "unnamed": os.environ["HF_TOKEN"], "eos_token": "</s>"})
run.tags("password=" + secret)
run.text("HF_TOKEN=" + secret)
run.asset(b"x", name="x", metadata={"api_key": secret})
run.artifact("net", b"x", metadata={"api_key": secret})
run.use("https://host/data?X-Amz-Signature=" + secret)
print("config:", {"hf_token": run.config["hub"]["token"]})
raise ValueError("cannot reach https://ada:" + secret + "@host")
`

const NODE = `import { init } from ${JSON.stringify(new URL('../../dist/index.js', import.meta.url).href)}
const secret = process.argv.at(-1)
const run = init({ config: { hub: { token: secret }, max_tokens: 5 }, notes: 'api_key=' + secret })
run.log({ loss: 1 }, { step: 0 })
run.params({ argv: process.argv.slice(2), unnamed: process.env.HF_TOKEN, eos_token: '</s>' })
run.tags('password=' + secret)
run.text('HF_TOKEN=' + secret)
run.asset({ uri: 'https://host/data?sig=' + secret }, { metadata: { api_key: secret } })
run.artifact('net', { uri: 'https://ada:' + secret + '@host/net' }, { metadata: { api_key: secret } })
console.log('config:', { hf_token: run.config.hub.token })
throw new Error('cannot reach https://ada:' + secret + '@host')
`

it.each([
  ['train.py', 'python3', PYTHON], ['train.mjs', process.execPath, NODE],
])('no file of the run has a secret of %s, and the trainer keeps it', async (name, program, code) => {
  const at = place()
  writeFileSync(join(at.root, name), code)
  const script = `cd ${at.root} && ${program} ${name} --hf-token ${SECRET}`
  const flags = ['--nproc', '1', '--backend', 'tensorboard,wandb', '--tags', `token=${SECRET}`]
  const env = { HF_TOKEN: OF_ENVIRONMENT, WANDB_MODE: 'offline' }
  const { stdout, stderr } = await at.run(['run', ...flags, '--', 'bash', '-c', script], env)
  expect(stdout, stderr).toContain(SECRET)
  expectNowhere(FORMS, filesBelow(at.dir))
  const { params, notes, failed, provenance, artifacts } = at.picture()!
  const values = Object.fromEntries(params.map(({ key, value }) => [key, value]))
  expect(values)
    .toMatchObject({ argv: ['--hf-token', '***'], unnamed: '***', max_tokens: 5, eos_token: '</s>' })
  expect([notes, failed[0]?.error?.message]).toEqual(['api_key=***', 'cannot reach https://***@host'])
  expect(provenance?.launch ?? provenance?.command).toContain(`${name} --hf-token ***`)
  expect(artifacts?.count).toBe(1)
}, 120_000)

it('a saved report is redacted, also of a run that an earlier version stored', async () => {
  const at = place()
  await at.run(['run', '--', 'python3', '-c', 'import rankzero; rankzero.init().log({"loss": 1}, step=0)'])
  const path = join(at.dir, at.runs()[0]!, 'status.json')
  const params = [{ key: 'hf_token', value: SECRET }, { key: 'tokenizer', value: 'bert' }]
  writeFileSync(path, JSON.stringify({ ...at.picture(), params, notes: `password=${SECRET}` }))
  const { stdout } = await at.run(['ui', 'latest', '--save', '-'])
  const facts = gunzipSync(Buffer.from(/id="saved-facts">([^<]*)/.exec(stdout)![1]!, 'base64')).toString()
  expect(facts).toContain('"value":"bert"')
  expect(facts).not.toContain(SECRET)
  expect(readFileSync(path, 'utf8')).toContain(SECRET)
}, 120_000)

it('settings of unused backends stop no run and are not printed', async () => {
  const at = place()
  const url = `http://ada:${SECRET}@127.0.0.1:9/?a=1`
  const env = {
    MLFLOW_TRACKING_URI: url, WANDB_BASE_URL: url, COMET_WORKSPACE: ' ', COMET_START_ONLINE: 'perhaps',
    DATABRICKS_HOST: url, KAFKA_BOOTSTRAP_SERVERS: ',',
  }
  writeFileSync(join(at.root, '.comet.config'), `[comet]\nurl_override = ${url}\n`)
  for (const words of [['run', '--', 'true'], ['doctor'], ['config', 'show', '--origin']]) {
    const { code, stdout, stderr } = await at.run(words, env, at.root)
    expect(stdout + stderr).not.toContain(SECRET)
    if (words[0] !== 'config') expect(code, stderr).toBe(0)
  }
  expect(at.picture()?.status).toBe('finished')
  expectNowhere(FORMS, filesBelow(at.dir))
  const used = await at.run(['run', '--backend', 'wandb', '--', 'true'], env, at.root)
  expect(used.stderr).toContain('WANDB_BASE_URL is \'http://***@127.0.0.1:9/?a=1\'')
}, 120_000)

it('the login in MLFLOW_TRACKING_URI is sent as basic auth', async () => {
  const seen: (string | undefined)[] = []
  const server = createServer((request, response) => {
    seen.push(request.headers.authorization)
    response.writeHead(401).end()
  })
  await new Promise<void>((done) => { server.listen(0, '127.0.0.1', done) })
  cleanups.push(() => { server.close().closeAllConnections() })
  const uri = `http://ada:${SECRET}%40@127.0.0.1:${(server.address() as AddressInfo).port}`
  const { stdout } = await place().run(['doctor', '--backend', 'mlflow'], { MLFLOW_TRACKING_URI: uri })
  expect(seen).toEqual([`Basic ${Buffer.from(`ada:${SECRET}@`).toString('base64')}`])
  expect(stdout).not.toContain(SECRET)
}, 120_000)
