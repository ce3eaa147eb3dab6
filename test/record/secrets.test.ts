import { describe, expect, test } from 'vitest'
import { whyNotInPatch, withoutSecrets, wordsWithoutSecrets } from '../../lib/record/secrets.ts'

describe('a command line', () => {
  test.each([
    ['--api-key=a b', '--api-key=***'], ['--hf_token=a', '--hf_token=***'], ['HF_TOKEN=a', 'HF_TOKEN=***'],
    ['trainer.wandb.apiKey=a', 'trainer.wandb.apiKey=***'], ['+db.password=a', '+db.password=***'],
    ['{"api_key": "a b", "lr": 1}', '{"api_key": ***, "lr": 1}'],
    ['os.environ["HF_TOKEN"]="a"; train()', 'os.environ["HF_TOKEN"]=***; train()'],
    ['https://ada:pw@host/x', 'https://***@host/x'], ['https://gh@host/a/b', 'https://***@host/a/b'],
    ['postgres://ada:pw@db/x', 'postgres://***@db/x'], ['redis://:pw@db', 'redis://***@db'],
    ['https://s3/b?X-Amz-Signature=abc&part=1', 'https://s3/b?X-Amz-Signature=***&part=1'],
    ['Authorization: Bearer abcdefghijklm', 'Authorization: *** ***'],
    [`hf_${'a1'.repeat(12)}`, '***'], [`--x=ghp_${'a1'.repeat(12)}`, '--x=***'],
  ])('%s', (word, kept) => {
    expect(wordsWithoutSecrets(['train.py', word, '--lr', '1'])).toEqual(['train.py', kept, '--lr', '1'])
  })

  test('the word after a flag that names a secret', () => {
    const words = ['x', '--api-key', 'a', '--password', '1-2', '--token', '--verbose', '--auth-token', 'a']
    expect(wordsWithoutSecrets(words))
      .toEqual(['x', '--api-key', '***', '--password', '***', '--token', '--verbose', '--auth-token', '***'])
  })

  test('what only looks like it stays', () => {
    const words = [
      'python3', 'train.py', '--tokenizer=bert', '--max-tokens=5', '--tokenizer', 'bert',
      '--secret-file', '/s', '--key', 'baseline', 'git@github.com:ada/net.git', 'ssh://git@host/net.git',
      '--sk-learn-version=1',
      'https://host/a@b', 's3://bucket/key=1/x',
    ]
    expect(wordsWithoutSecrets(words)).toEqual(words)
    expect(withoutSecrets('https://github.com/ada/net.git')).toBe('https://github.com/ada/net.git')
  })
})

describe('a file of a patch', () => {
  test.each([
    '.env', 'a/.env.local', 'prod.env', '.netrc', 'certs/host.pem', 'conf/secrets.yaml',
    'my_credentials.json', '.aws/config', 'id_ed25519', 'api-keys.txt',
  ])('%s stays away by its name', (path) => {
    expect(whyNotInPatch(path, '+x')).toMatch(/files of this kind/)
  })

  test.each([
    ['a.py', '+api_key = "abcdef123"'], ['a.py', '+os.environ["HF_TOKEN"] = "abcdefgh"'],
    ['a.py', '-def f(token: str = "abcdefgh"):'], ['a.ts', ' const password = \'hunter22\''],
    ['n.ipynb', '+    "api_key = \\"abcdefgh\\"\\n",'], ['a.yaml', '+  password: hunter22'],
    ['run.sh', '+export WANDB_API_KEY=abcdef123'], ['a.json', '+  "secret": "abcdefgh"'],
    ['a.py', `+login("hf_${'a1'.repeat(12)}")`], ['a.rst', '+git clone https://ada:pw@host/x'],
    ['a.txt', '+-----BEGIN OPENSSH PRIVATE KEY-----'], ['a.py', '+"Authorization: Bearer abcdefghijklm"'],
  ])('%s with %s stays away', (path, text) => {
    expect(whyNotInPatch(path, text)).toMatch(/a line may contain/)
  })

  test.each([
    ['model/tokenizer.py', '+token = tokenizer.encode(text)\n+pad_token="[PAD]"\n+key = nn.Linear(3, 4)'],
    ['keys.py', '+for key, value in batch.items():'],
    ['a.yaml', '+max_tokens: 1024000\n+tokenizer: bert-base'],
    ['a.py', '+password = getpass()\n+token = os.environ["TOKEN"]'],
    ['README.md', '+a basic understanding of it'],
  ])('%s stays in', (path, text) => {
    expect(whyNotInPatch(path, text)).toBeNull()
  })
})
