import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { redactDocument, redactRecord } from '../../lib/record/redaction.ts'
import { secretsOf } from '../../lib/record/secret-names.ts'
import { whyNotInPatch, withoutSecrets } from '../../lib/record/secrets.ts'

const SECRET = 'planted0secret0value'
const HEX = '0123456789abcdef0123456789abcdef01234567'

describe('a text', () => {
  test.each([
    'cd /work && python train.py --hf-token % --lr 1', 'train --hf-token=% --lr 1', 'train -api_key %; ls',
    'HF_TOKEN=% python train.py', 'export WANDB_API_KEY=%&& train', 'train --password \\\n  % --lr 1',
    'wandb login % && train', 'wandb login --relogin %', 'train +wandb.key=% lr=1',
    'curl -s -u % https://host',
    'curl -H "X-Api-Key: %" host', 'Authorization: Bearer %', 'Invalid API key: %', 'invalid token % given',
    'Config(hf_token=%, lr=1)', 'https://host/f?X-Amz-Credential=%&X-Amz-Expires=60',
    'https://host/f?sv=1&sig=%',
    'https://host/f?key=%', 'https://host/#access_token=%', 'AccountName=a;AccountKey=%;Suffix=b',
    'net @ git+https://%@host/net.git', 'AWS_ACCESS_KEY_ID=%', 'db_pass: %',
    'https://hooks.slack.com/services/%',
    'HF_TOKEN_WRITE=% python train.py', 'train --api-key2 %', 'docker login -u ada -p % nvcr.io',
    'sshpass -p % ssh -p 22 host', '  wandb_api_key ........ %', '| api_key | % |',
  ])('%s loses its secret and nothing else', (form) => {
    const secret = form.startsWith('curl -s') ? `ada:${SECRET}` : SECRET
    const redacted = withoutSecrets(form.replace('%', secret))
    expect(redacted.replace('*** ***', 'Bearer ***')).toBe(form.replace('%', '***'))
  })

  test.each([
    'train --token "a %"', 'train --token \'% b\'', 'sh -c "train --token \\"%\\""', '--password a,%',
    'Namespace(hf_token=\'%\', lr=1)', 'Command \'[\'train\', \'--token\', \'%\']\' failed',
    '{\\"api_key\\": \\"%\\"}',
    'https://ada:p@%@host/x', 's3://AKID:ab/%@bucket/x', 'redis://:%@db', '--password a\\ %', 'password: "%',
    '-----BEGIN RSA PRIVATE KEY-----\n%\n-----END RSA PRIVATE KEY-----', `sk-proj-a_b-%`,
    'api_key=b\'%\'', '\u001B[33mapi_key\u001B[0m=\u001B[32m%\u001B[0m', '\u001B[32mhf_%',
  ])('%s loses its secret', (form) => {
    const redacted = withoutSecrets(form.replace('%', SECRET))
    expect(redacted).not.toContain(SECRET)
    expect(withoutSecrets(redacted)).toBe(redacted)
  })

  test.each([
    'train --max-tokens 5 --eos-token "</s>" --pad_token=pad --sort-key length --use-auth-token --lr 1',
    'train --token $HF_TOKEN --api-key "${KEY}" --secret "$(cat f)"', `commit ${HEX} cache_key=${HEX}`,
    'next token: the', 'token: information', '12.5 ms/token, loss per token=2.31', 'use_auth_token=True',
    'Invalid password: try again', 'tests pass: 10', 'KeyError: \'key\'', 'basic configuration loaded',
    'sk-learn-baseline-run-12', `docker://ubuntu:22.04@sha256:${HEX}`, 'http://host:80/a@b', 'PWD=/home/ada',
    'abfss://data@account.dfs.core.windows.net/x', 'https://host/f?key=train/1.png',
    'train --hf-token \'***\'',
    'used as HTTP bearer authorization', 'newline_token = "|NEWLINE|"',
    'file /run/secret: ENOENT: no such file', 'other credentials: HTTPS_PROXY=http://USER:PASSWORD@HOST',
    'Missing key model.layers.0.self_attn.weight', 'GOOGLE_APPLICATION_CREDENTIALS=/etc/gcp/key.json',
    'loss/token=1.2e-05 time/token=12ms ppl/token=nan', 'api_tokens: 1234', 'pass_1=0.5 token_2=cat',
    '\u001B[33mmax_tokens\u001B[0m=\u001B[32m5\u001B[0m', 'sshpass -e ssh -p 22 host',
  ])('%s stays', (text) => {
    expect(withoutSecrets(text)).toBe(text)
  })

  test('loses the credentials of the environment wherever they are', () => {
    const env = { WANDB_API_KEY: HEX, DB_PASSWORD: 'postgres', GIT_COMMIT: `f${HEX}`, PWD: `/tmp/${HEX}` }
    expect(withoutSecrets(['train', HEX, 'postgres'], secretsOf(env))).toEqual(['train', '***', 'postgres'])
    expect(secretsOf({ OPENAI_API_KEY_2: HEX, CACHE_KEY_2: `f${HEX}` })).toEqual([HEX])
  })

  // Quadratic time would exceed the timeout of a test at this size.
  test.each([
    'token=', 'key=a', 'key:"', '--key ', 'token ', 'https://a', 'a://b:', 'x://a:b/', 'curl ', 'sk-',
    ' sk-a',
    'eyJ', 'basic ', '-----BEGIN PRIVATE KEY', 'a', ' ', 'key=,', '1', '\u001B[1', 'docker login ',
  ])('of %j repeated is read in linear time', (unit) => {
    const text = `token https://${unit.repeat(200_000 / unit.length)}`
    expect(withoutSecrets(`${text}\n`)).toMatch(/^token https:/)
  })
})

describe('a configuration', () => {
  test('loses secrets at any depth', () => {
    const config = (secret: string) => ({
      hf_token: secret, apiKey: secret, token: secret, wandb: { key: secret, project: 'net' },
      'db/password': secret,
      argv: ['train.py', '--hf-token', secret, `--api-key=${secret}`, '--lr', 1], api_keys: [secret],
      shell: ['bash', '-c', `HF_TOKEN=${secret} python train.py`], credentials: { s3: { id: secret } },
      env: [{ name: 'HF_TOKEN', value: secret }, ['WANDB_API_KEY', secret]], service_token: secret,
      weights: { [`https://${secret}@host/a`]: 1 }, api_key: { value: secret },
      openai_api_key_prod: secret, tokens: { hf: secret }, password: { db: secret, length: 'short' },
    })
    expect(withoutSecrets(config(SECRET))).toEqual(config('***'))
    expect(withoutSecrets({ password: 123_456, api_key: 'a' })).toEqual({ password: '***', api_key: '***' })
  })

  test('keeps ordinary values', () => {
    const config = {
      max_tokens: 512, tokenizer: 'bert-base-uncased', pad_token: '[PAD]', eos_token: '</s>',
      bos_token: 'startoftext',
      token_dropout: 0.1, sort_key: 'length', cache_key: HEX, commit: HEX, sha256: HEX, data_signature: HEX,
      special_tokens: ['<|im_start|>', 'endofturn'], tool_token: '<|tool_call|>', use_auth_token: true,
      hf_token: null, api_key: '', key: 'baseline', monitor_key: 'val/loss', client_key: 'client_id',
      token: 5,
      columns: ['password', 'email'], forward_pass: 'chunked', monkey: 'capuchin', secret_file: '/run/secret',
      tracking_keys: ['loss'], wandb: { keys: ['loss'] }, pooling_token: 'cls_token', cache_key_2: HEX,
      trigger_token: 'sks_person', tokens: { kind: 'sentencepiece' },
    }
    expect(withoutSecrets(config)).toEqual(config)
  })

  test('keeps keys apart that differ only in their secrets', () => {
    expect(Object.values(withoutSecrets({ 'https://a@host': 1, 'https://b@host': 2 }))).toEqual([1, 2])
  })

  test('of any shape is not changed in place', async () => {
    await fc.assert(fc.property(fc.jsonValue(), (value) => {
      const config = { hf_token: value, other: value }
      const before = JSON.stringify(config)
      withoutSecrets(config)
      expect(JSON.stringify(config)).toBe(before)
    }))
  })
})

describe('a patch', () => {
  test.each([
    ['a.py', `+wandb.login(key="${HEX}")`], ['a.py', `+wandb.login(\n+    key="${HEX}",`],
    ['a.py', `+os.environ.setdefault("WANDB_API_KEY", "${HEX}")`], ['a.py', `+login("${HEX}")`],
    ['a.py', `+parser.add_argument("--api-key", type=str, default="${HEX}")`],
    ['a.yaml', `+wandb_key: ${HEX}`],
    ['a.sh', `+python train.py --hf-token ${HEX}`], ['a.rst', `+export HF_TOKEN=${HEX}`],
    ['Dockerfile', `+ENV WANDB_API_KEY ${HEX}`], ['pod.yaml', `+  - name: HF_TOKEN\n+    value: ${HEX}`],
    ['a.yaml', '-U2FsdGVkX1\n+host: db'],
  ])('leaves out %s with %j', (path, text) => {
    expect(whyNotInPatch(path, text)).not.toBeNull()
  })

  test.each([
    ['a.py', '+eos_token = "endoftext"\n+login(token=args.hf_token)\n+sorted(rows, key=row_length)'],
    ['a.py', '+parser.add_argument("--hf-token", help="for private models")\n+cfg.get("api_key", None)'],
    ['a.yaml', `+revision: ${HEX}\n+api_key: \${oc.env:KEY}\n+sort_key: length`],
    ['a.sh', '+train --token "$TOKEN"'],
  ])('keeps %s with %j', (path, text) => {
    expect(whyNotInPatch(path, text)).toBeNull()
  })
})

describe('a record', () => {
  const redacted = (kind: Kind, body: object): unknown =>
    JSON.parse(Buffer.from(redactRecord(kind, Buffer.from(JSON.stringify(body)), [])).toString())

  test('without secrets keeps its bytes', () => {
    const body = Buffer.from('{"params": {"seed": 18446744073709551615, "lr": 1.0, "name": "\\u00e9"}}')
    expect(redactRecord(Kind.params, body, [])).toBe(body)
  })

  test('keeps the identifiers that other records and the store need', () => {
    const artifact = { name: 'token=a', path: '/token=a', uri: 's3://b/token=a/x', aliases: ['secret:1'] }
    expect(redacted(Kind.artifact, artifact)).toEqual(artifact)
    const facts = (secret: string) =>
      ({ provenance: [{ facts: { packages: { secret: '1.0', net: `git+https://${secret}@host/net` } } }] })
    expect(redacted(Kind.facts, facts(SECRET))).toEqual(facts('***'))
  })

  test('loses the secrets of a URI in the name that was made of it', () => {
    for (const end of ['host/x?sig=%', '%@host']) {
      const asset = (secret: string) =>
        ({ name: `data/${end.replace('%', secret)}`, uri: `https://${end.replace('%', secret)}` })
      expect(redacted(Kind.asset, asset(SECRET))).toEqual(asset('***'))
    }
  })

  test('that is no JSON is redacted as text', () => {
    const body = redactRecord(Kind.text, Buffer.from('{password=a'), [])
    expect(Buffer.from(body).toString()).toBe('{password=***')
  })
})

test('a status loses the values of secret parameters, also where ranks differ', () => {
  const status = (secret: string) => ({
    key: HEX, metrics: [{ metric: 'token=a', value: 1 }],
    params: [{ key: 'hf_token', value: secret, divergence: [{ value: secret, ranks: '1' }] }],
    provenance: { differs: [{ fact: 'command', value: `train --token ${secret}` }] },
  })
  expect(redactDocument(status(SECRET))).toEqual(status('***'))
})
