/** Python programs, and pages of a dashboard over their runs, for one test file. */
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

export const textsOf = (within: Page | Locator, selector: string): ReturnType<typeof expect.poll<string[]>> =>
  expect.poll(() => within.locator(selector).allTextContents())

export const button = (within: Page | Locator, name: string | RegExp): Locator =>
  within.getByRole('button', { name, exact: true })

/** @param program Makes the first runs. */
export function useDashboard(program: string) {
  const place = new Place()
  let viewer: Viewer
  const train = (text: string, ...flags: string[]) =>
    place.run(['run', ...flags, '--', PYTHON, script(place, text)], envOf(place))
  beforeAll(async () => {
    expect(await train(program)).toMatchObject({ code: 0 })
    viewer = await Viewer.open(place)
    await viewer.page.close()
  })
  afterEach(async () => {
    for (const context of viewer.browser.contexts().slice(1)) await context.close()
    expect(viewer.complaints.splice(0)).toEqual([])
  })
  afterAll(async () => {
    await viewer?.close()
    place.dispose()
  })
  return {
    place,
    train,
    viewer: () => viewer,
    idOf: (name: string): string => read(name, { dir: place.dir }).id,
    /** In a new browser profile. */
    open: async (hash: string): Promise<Page> => (await viewer.elsewhere(hash)).page,
    /** `x`: a share of the plot's width. */
    hover: async (page: Page, metric: string, x: number, y = 0.5): Promise<void> => {
      const area = viewer.chart(metric, page).and(page.locator('[aria-busy=false]')).locator('.u-over')
      const box = (await area.boundingBox())!
      await page.mouse.move(box.x + x * box.width, box.y + y * box.height)
    },
  }
}
