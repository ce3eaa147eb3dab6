/** Opens the dashboard of a sandbox, always as the same viewer. */
import type { Browser, Page } from 'playwright-core'
import { until } from '../scenario/harness.ts'
import { SIZE } from '../ui/browser.ts'
import type { Sandbox } from './sandbox.ts'

export async function openDashboard(browser: Browser, sandbox: Sandbox): Promise<Page> {
  const server = sandbox.start('ui --port 0')
  const link = await until('the link', 60_000, () => /open (http\S+)/.exec(server.stderr())?.[1])
  const page = await browser.newPage({ viewport: SIZE })
  await page.context().addCookies([{ name: 'rankzero-viewer', value: '1'.repeat(32), url: link }])
  await page.goto(link)
  await page.locator('.chart').first().waitFor()
  return page
}

/** The titles, texts and chart names of the sections, from the top. */
export const outlineOf = (page: Page): Promise<string[]> =>
  page.locator('.section :is(.disclosure .ellipsis, .section-text, .chart .metric)').allTextContents()
