/** Layout and accessibility of the projects of layouts.py, in a real browser. */
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { violationsOn } from './accessibility.ts'
import { Viewer } from './browser.ts'

const CHART = '.chart[aria-busy="false"] .u-over'
/** Each page's link, and an element that must fit the window's width. */
const PAGES = {
  workspace: ['#/?', CHART],
  groups: ['#/?group=all-but-seed', CHART],
  table: ['#/runs?', 'td[data-metric]'],
  sweep: ['#/sweep?', '.point'],
  media: ['#/?tab=media', '.matrix td'],
  run: ['#/run/ID?', CHART],
  logs: ['#/run/ID?tab=console', '.words code'],
} as const
const place = new Place()
let viewer: Viewer

beforeAll(async () => void (viewer = await Viewer.open(place)))
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const layoutFaults = (page: Page, selector: string): Promise<string[]> =>
  page
    .locator(selector)
    .first()
    .evaluate((element) => {
      const { right, height } = element.getBoundingClientRect()
      const card = element.matches('.u-over') ? element.closest('.chart') : null
      const overflowing = [...document.querySelectorAll('html, .chart')].filter(
        (one) => one.scrollWidth > one.clientWidth,
      )
      return [
        ...overflowing.map((one) => `${one.tagName} ${one.className} overflows`),
        ...(right > innerWidth ? ['the first value is outside the window'] : []),
        ...(card && height < 0.6 * card.clientHeight ? ['the plot has under 60% of its card'] : []),
      ]
    })

async function accessibilityFaults(page: Page): Promise<string[]> {
  const violations = await violationsOn(page)
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)
}

it.each<[string, (keyof typeof PAGES)[]]>([
  ['names', ['workspace', 'table']],
  ['trainer', ['workspace', 'groups', 'table', 'sweep', 'media']],
  ['scales', ['workspace', 'run', 'logs']],
])('%s: pages fit the window and are accessible', async (scenario, pages) => {
  const job = await place.run([PYTHON, join(import.meta.dirname, 'layouts.py'), scenario], envOf(place))
  expect(job.stderr).not.toContain('Traceback')
  const newest = String(place.runs().toSorted().at(-1))
  for (const name of pages) {
    const [link, selector] = PAGES[name]
    const { page, context } = await viewer.elsewhere(`${link.replace('ID', newest)}&project=${scenario}`)
    expect.soft(await layoutFaults(page, selector), name).toEqual([])
    expect.soft(await accessibilityFaults(page), name).toEqual([])
    await context.close()
  }
  expect(viewer.complaints).toEqual([])
})
