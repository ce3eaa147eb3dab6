/** From the records of the Comet drop-in to what the backend sends. */
import { describe, expect, it } from 'vitest'
import { assetIdOf } from '../../lib/backend/comet/core-assets.ts'
import { codeWarning } from '../../lib/backend/comet/core-code.ts'
import { metricsOf } from '../../lib/backend/comet/core-values.ts'
import { readAssets } from '../../lib/query/streams/asset-reader.ts'
import { readCometPoints } from '../../lib/query/streams/comet-point-reader.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { Kind } from '../../lib/record/index.ts'
import { redactDocument } from '../../lib/record/redaction.ts'
import { sourceWithoutSecrets, withoutSecrets } from '../../lib/record/secrets.ts'
import { EAGER, replayed } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { finalRows, launchOf, newDesk } from '../state/resume-desk.ts'

/**
 * `|` separates launches and `&` ranks. `open` starts the drop-in, `2=5` logs 5 at step 2, `@7` labels the
 * next values with step 7, `@` with their own, `local` as none of Comet's, and `+5` is a point without a row.
 * `A` is a file with that content.
 */
function play(history: string, isSlow = false): Desk {
  const desk = newDesk()
  for (const launch of history.split(' | ')) {
    const ranks = launch.split(' & ').map((line) => line.split(' '))
    const trainers = launchOf(ranks.length, (desk.now += 60_000))
    for (const one of trainers) desk.join(one)
    for (let i = 0; ranks.some(({ length }) => i < length); i++) {
      for (const [rank, one] of trainers.entries()) {
        const call = ranks[rank]![i] ?? '-'
        const fact = (body: object): unknown => one.say(Kind.facts, body, ++one.time)
        const label = (fields: object): unknown => fact({ cometLabel: { metrics: ['train_x'], ...fields } })
        const [step, value] = call.split('=').map(Number) as [number, number]
        if (call === 'open') fact({ cometParams: {} })
        else if (call === 'local') label({ isLocal: true })
        else if (call[0] === '@') label({ context: 'train', ...(call !== '@' && { step: +call.slice(1) }) })
        else if (call[0] === '+') fact({ cometPoints: { values: { y: Number(call) }, step: 0 } })
        else if (/^[A-Z]$/.test(call)) {
          const sha256 = call.toLowerCase().repeat(64)
          one.say(Kind.asset, { name: 'f', type: 'asset', size: 1, sha256, comet: {} }, ++one.time)
        } else if (call !== '-') one.train(step, step, () => ({ train_x: value }))
        if (isSlow) desk.take(one).decide()
      }
      desk.now += 20_000
    }
    for (const one of trainers) desk.take(one).end(one)
    desk.drain()
  }
  return desk
}

function all<Item>(items: Generator<Item | 'busy' | 'idle', never>): Item[] {
  const found: Item[] = []
  for (let one = items.next().value; one !== 'idle'; one = items.next().value) {
    if (one !== 'busy') found.push(one)
  }
  return found
}

const sent = ({ ledger }: Desk, from = 1): string[] =>
  all(readRows(ledger, from, false, undefined, undefined, true))
    .flatMap((row) => (row.amends ? [] : metricsOf(row, 'none').slice(0, 1)))
    .map(({ metricName, context, step, metricValue }) => {
      expect(context === null ? metricName : `${context}_${metricName}`).toBe('train_x')
      return `${context === null ? '~' : ''}${step}=${metricValue}`
    })

it.each([
  ['open @0 0=1 @20 1=2 @ 2=3', '0=1 20=2 2=3'],
  ['open @5 0=1 @6 1=2 & open @9 0=3 @9 1=4', '5=2 6=3'],
  ['open @ 0=1 0=2 0=2 1=3 1=4', '0=1 0=2 0=2 1=3 1=4'],
  ['open @ 0=1 0=2 1=3 & open @ 0=3 0=4 1=5', '0=2 0=3 1=4'],
  ['open @ 0=1 1=2 0=3 0=4 1=5', '0=1 1=2 0=3 0=4 1=5'],
  ['open local 0=1 @ 0=2 1=3', '0=2 1=3'],
  ['open @0 0=1 @1 1=2 | open @0 2=3 2=4', '0=1 1=2 0=3 0=4'],
  // These began without labels, and `~` is a local name.
  ['0=1 1=2 | open @0 2=3 local 3=4', '~0=1 ~1=2 ~2=3 ~3=4'],
  ['0=1 | open @0 1=2 | open @0 2=3', '~0=1 ~1=2 ~2=3'],
  ['- | open @7 0=1', '7=1'],
])('of %s, Comet gets %s, and the rows stay', (history, expected) => {
  for (const isSlow of [false, true]) {
    const desk = play(history, isSlow)
    expect(sent(desk).sort()).toEqual(expected.split(' ').sort())
    const { list } = desk.ledger
    const positions = list.map(({ pos }) => pos)
    expect(replayed(list, EAGER, positions).inside().stream!.next).toBe(
      all(readRows(desk.ledger, 1, false, undefined, undefined, true)).length + 1,
    )
    expect(finalRows(desk)).toEqual(finalRows(play(history.replace(/open|local|@\d*/g, '-'), isSlow)))
  }
})

it('has each point without a row once, also after a resume, and makes no row of it', () => {
  const desk = play('open +1 0=1 +2 | open +1 +3')
  expect(all(readCometPoints(desk.ledger, 2)).map(({ n, value }) => [n, value])).toEqual([
    [2, 2],
    [3, 1],
    [4, 3],
  ])
  expect(desk.state.comet?.pointCount).toBe(4)
  expect(finalRows(desk)).toEqual(finalRows(play('0=1')))
  expect(play('0=1 | open +1').state.comet).toBeNull()
})

it.each([
  ['A B A', 'aba'],
  ['A A B B', 'ab'],
  ['A B | A', 'aba'],
  ['A B A & A B A', 'aba'],
  ['A B & - - A B', 'ab'],
  ['A A A & B B B', 'ab'],
])('of the contents %s, Comet gets %s', (history, expected) => {
  const desk = play(history, true)
  const assets = all(readAssets(desk.ledger, 1))
  expect(assets.map(({ sha256 }) => sha256?.[0]).join('')).toBe(expected)
  expect(new Set(assets.map((one) => assetIdOf('run', one))).size).toBe(expected.length)
  expect([assets.at(-1)?.n, desk.state.runMetadata.assetCount]).toEqual([expected.length, expected.length])
})

it.each([
  ['sa-q7RtY2mXw9LpZ4vBn8KcD3fHs', '***'],
  ['sa-q7RtY2mXw9LpZ4vBn8KcD3fHs*eyJiYXNlVXJsIjoiaCJ9', '***'],
  ['q7RtY2mXw9LpZ4vBn8KcD3fHs*eyJiYXNlVXJsIjoiaGkifQ==', '***'],
  [`${'q7RtY2mXw9LpZ4vB'.repeat(4)}*eyJiYXNlVXJsIjoiaCJ9`, '***'],
  ['q7RtY2mXw9LpZ4vBn8KcD3fHs*scale', null],
  ['sa-east-1', null],
  ['sa-DataCollatorWithPaddingV2', null],
])('masks a Comet key that identifies itself in any text: %s', (text, masked) => {
  expect(withoutSecrets({ note: `use ${text} here` })).toEqual({ note: `use ${masked ?? text} here` })
})

describe('the source for the Code tab', () => {
  it.each([
    ['Experiment(api_key="%s", project_name="p")', 'hunter22'],
    ["os.environ['HF_TOKEN'] = '%s'", 'hunter22'],
    ['login = {"password": "%s"}', 'hunter22'],
    ['# The old one was %s.', 'q7RtY2mXw9LpZ4vBn8KcD3fHs'],
    ['keys = ["%s"]', 'q7RtY2mXw9LpZ4vBn8KcD3fHs*eyJiYXNlVXJsIjoiaCJ9'],
    ['keys = {"ci": "%s"}', 'sa-q7RtY2mXw9LpZ4vBn8KcD3fHs'],
    ['keys = {"old": "%s"}', 'q7RtY2mXw9LpZ4vB'.repeat(4)],
    ['db = "postgres://%s@host/db"', 'me:hunter22'],
    ['load("%s")', `hf_${'aB3'.repeat(9)}`],
  ])('masks %s', (template, secret) => {
    const masked = template.replace('%s', '***')
    expect(sourceWithoutSecrets(template.replace('%s', secret))).toBe(masked)
    expect(sourceWithoutSecrets(masked)).toBe(masked)
  })

  it.each([
    'Experiment(api_key=os.environ["COMET_API_KEY"], token=args.token)',
    'token = tokenizer(text)\npassword = None\nheaders = {"Authorization": f"Bearer {token}"}',
    'def load(api_key: str = None):\n    """Loads."""\n    if not api_key:\n        "no key"',
    `DIGEST = "${'0123456789abcdef'.repeat(4)}"`,
    'model = BertForTokenClassification(DataCollatorWithPaddingV2)',
  ])('keeps %s', (source) => {
    expect(sourceWithoutSecrets(source)).toBe(source)
  })

  it.each([
    'password = """hunter22"""',
    'api_key = (\n    "hunter22"\n)',
    'Client(secret=r"hunter22")',
    'password = "hunter" "22"',
    'password = "hunter" + "22"',
  ])('omits %s, and warns', (source) => {
    const desk = play('open')
    const { cometCode } = redactDocument({ cometCode: { name: '/train.py', source } })
    desk.state.comet?.takeFacts(desk.state.roster.list[0]!, { cometCode }, desk.now)
    expect(cometCode.source).toBeNull()
    expect(codeWarning(desk.state.comet)).toContain('the Code tab lacks /train.py')
  })
})
