/** The page in a real browser, over the runs of a place. */
import { chromium, type Browser, type BrowserContext, type Locator, type Page } from 'playwright-core'
import { until, type Place, type Started } from '../scenario/harness.ts'

export const SIZE = { width: 1440, height: 900 }
const ARGS = ['--disable-gpu', '--disable-dev-shm-usage']

export const openBrowser = (): Promise<Browser> =>
  chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: process.getuid?.() === 0 ? [...ARGS, '--no-sandbox'] : ARGS,
  })

/** `rankzero ui` with the options given, and the link that it prints. */
export async function serve(place: Place, ...options: string[]): Promise<{ server: Started; link: URL }> {
  const server = place.start(['ui', '--port', '0', ...options])
  const link = await until('the link', 60_000, () => /open (http\S+)/.exec(server.stderr())?.[1])
  return { server, link: new URL(link) }
}

/** A browser with one page, and all that the page complained of or asked of anybody else. */
export class Viewer {
  readonly complaints: string[] = []
  readonly browser: Browser
  readonly page: Page
  readonly link: URL
  #server: Started

  private constructor(browser: Browser, page: Page, link: URL, server: Started) {
    this.browser = browser
    this.page = page
    this.link = link
    this.#server = server
  }

  static async open(place: Place, ...options: string[]): Promise<Viewer> {
    const { server, link } = await serve(place, ...options)
    const browser = await openBrowser()
    const context = await browser.newContext({ viewport: SIZE })
    const viewer = new Viewer(browser, await context.newPage(), link, server)
    viewer.listen(viewer.page)
    await viewer.page.goto(link.href)
    return viewer
  }

  listen(page: Page): void {
    const { complaints, link } = this
    page.on('console', (message) => {
      if (message.type() === 'error') complaints.push(message.text())
    })
    page.on('pageerror', (error) => complaints.push(error.message))
    page.on('request', (request) => {
      const { origin, protocol } = new URL(request.url())
      if (origin !== link.origin && protocol !== 'data:') complaints.push(request.url())
    })
  }

  /** Follows a link within the page, as "back" does: nothing is loaded anew. */
  go(hash: string): Promise<void> {
    return this.page.evaluate((to) => {
      location.hash = to
    }, hash)
  }

  /** Somebody else who opens a link; the context is theirs to close. */
  async elsewhere(hash: string): Promise<{ context: BrowserContext; page: Page }> {
    const context = await this.browser.newContext({ viewport: SIZE })
    const page = await context.newPage()
    this.listen(page)
    await page.goto(new URL(hash, this.link).href)
    return { context, page }
  }

  chart(metric: string, page = this.page): Locator {
    return page.locator('.chart', { has: page.locator('.metric', { hasText: metric }) }).first()
  }

  /** Stops the server, calls `meanwhile`, and starts another on the same port. */
  async restart(place: Place, meanwhile: () => void): Promise<void> {
    this.#server.child.kill()
    await this.#server.ended
    meanwhile()
    this.#server = (await serve(place, '--port', this.link.port)).server
  }

  async close(): Promise<void> {
    await this.browser.close()
    this.#server.child.kill()
    await this.#server.ended
  }
}

export const pixelsOf = (chart: Locator): Promise<string> =>
  chart.locator('canvas').evaluate((canvas: HTMLCanvasElement) => canvas.toDataURL())

/** Where something is drawn between two heights of the canvas; all are parts of its width and height. */
export const drawnWithin = (chart: Locator, from: number, to: number): Promise<number[]> =>
  chart.locator('canvas').evaluate(
    (canvas: HTMLCanvasElement, [top, bottom]) => {
      const { width, height } = canvas
      const { data } = canvas.getContext('2d')!.getImageData(0, 0, width, height)
      const isBlue = (x: number, y: number): boolean => {
        const at = 4 * (y * width + x)
        return data[at + 3]! > 0 && data[at + 2]! - data[at]! > 60
      }
      const lines = Array.from({ length: height }, (_, y) => y).filter(
        (y) => y >= top * height && y < bottom * height,
      )
      return Array.from({ length: width }, (_, x) => x)
        .filter((x) => lines.some((y) => isBlue(x, y)))
        .map((x) => x / width)
    },
    [from, to] as const,
  )

/** The dashboard opens on the project of the newest run. */
export async function showAllProjects(page: Page): Promise<void> {
  await page.locator('[data-run]').first().waitFor()
  await page.locator('.picker.project').click()
  await page.getByRole('button', { name: /^All projects/ }).click()
}
