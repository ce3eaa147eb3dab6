/** The workspace, a run page and a report in Debian's Firefox. Playwright needs a build of its own. */
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'
import { makeRun } from '../cli/manage-kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { serve } from './browser.ts'

interface Message {
  id?: number
  type: string
  result: { context: string; result: { value: unknown } }
  params?: { level: string; text: string }
}

/** A WebDriver BiDi session, and the errors that its pages have logged. */
async function startFirefox(place: Place) {
  const profile = join(place.root, 'profile')
  mkdirSync(profile)
  const flags = ['--headless', '--offline', '--profile', profile, '--remote-debugging-port', '0']
  const firefox = place.start(['/usr/bin/firefox-esr', ...flags])
  const address = await until('Firefox', 120_000, () => /ws:\/\/\S+/.exec(firefox.stderr())?.[0])
  const socket = new WebSocket(`${address}/session`)
  await once(socket, 'open')
  const [answers, errors] = [[] as ((message: Message) => void)[], [] as string[]]
  socket.addEventListener('message', ({ data }) => {
    const message = JSON.parse(data as string) as Message
    if (message.params?.level === 'error') errors.push(message.params.text)
    answers[message.id ?? -1]?.(message)
  })
  async function send(method: string, params: object): Promise<Message['result']> {
    socket.send(JSON.stringify({ id: answers.length, method, params }))
    const answer = await new Promise<Message>((resolve) => answers.push(resolve))
    expect(answer.type, JSON.stringify(answer)).toBe('success')
    return answer.result
  }
  await send('session.new', { capabilities: {} })
  await send('session.subscribe', { events: ['log.entryAdded'] })
  return { send, errors }
}

const COLORED_PIXELS = `(() => {
  const canvas = document.querySelector('.chart[aria-busy=false] canvas')
  const { data = [] } = canvas?.getContext('2d').getImageData(0, 0, canvas.width, canvas.height) ?? {}
  return data.filter((red, at) => at % 4 === 0 && Math.abs(red - data[at + 2]) > 60).length
})()`
const CENTER = `(() => {
  const { x, y, width, height } = document.querySelector('.u-over').getBoundingClientRect()
  return JSON.stringify({ x: Math.round(x + width / 2), y: Math.round(y + height / 2) })
})()`

it('draws the workspace, a run page and a report', async ({ onTestFinished }) => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const { run } = await makeRun(place, 'first', 50)
  await makeRun(place, 'second', 40)
  expect((await place.run(['ui', run, '--save', 'report.html'])).code).toBe(0)
  const [{ link }, { send, errors }] = await Promise.all([serve(place), startFirefox(place)])
  for (const [address, lines] of [
    [link, 2],
    [new URL(`#/run/${run}`, link), 1],
    [pathToFileURL(join(place.root, 'report.html')), 1],
  ] as const) {
    const { context } = await send('browsingContext.create', { type: 'tab' })
    const evaluate = async (expression: string) =>
      (await send('script.evaluate', { expression, target: { context }, awaitPromise: false })).result.value
    await send('browsingContext.navigate', { context, url: address.href, wait: 'complete' })
    await expect.poll(() => evaluate(COLORED_PIXELS)).toBeGreaterThan(200)
    const move = { type: 'pointerMove', ...(JSON.parse((await evaluate(CENTER)) as string) as object) }
    await send('input.performActions', {
      context,
      actions: [{ type: 'pointer', id: 'mouse', actions: [move] }],
    })
    await expect.poll(() => evaluate(`document.querySelectorAll('.tooltip tbody tr').length`)).toBe(lines)
  }
  expect(errors).toEqual([])
})
