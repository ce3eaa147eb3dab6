/** The dashboard in a real browser, over a bucket and over a job on two nodes. */
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import { useServer } from '../bucket/kit.ts'
import { TwoHosts } from '../scenario/two-hosts.ts'
import { Viewer } from './browser.ts'
import { button, textsOf } from './page-kit.ts'

const siteOf = useServer()

it('downloads from a bucket, and renames and deletes a run there for other machines', async (context) => {
  const site = siteOf(context)
  const [trainer, laptop, other] = [await site.machine(), await site.machine(), await site.machine()]
  const lines = [
    'run.log({"loss": 1}, step=0)',
    'open("model.pt", "w").write("weights")',
    'run.artifact("net", "model.pt")',
  ]
  await trainer.script(lines, [], 'name="before"')
  const viewer = await Viewer.open(laptop)
  onTestFinished(() => viewer.close())
  const { page } = viewer
  await viewer.go('#/artifacts/net:1')
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'model.pt' }).click(),
  ])
  expect(await text(await download.createReadStream())).toBe('weights')

  await viewer.go('#/runs')
  await button(page, 'Actions for before').click()
  await button(page, 'Rename…').click()
  await page.getByRole('dialog').getByLabel('Name').fill('after')
  await button(page, 'Save').click()
  await button(page, 'Actions for after').click()
  expect((await other.shown('latest')).name).toBe('after')

  await button(page, 'Delete…').click()
  await button(page, 'Delete').and(page.locator(':enabled')).waitFor()
  expect(await page.getByRole('dialog').innerText()).not.toContain('did not write')
  await button(page, 'Delete').click()
  await page.getByText('No runs yet').waitFor()
  expect(await site.keys((await site.runs())[0])).toEqual([])
  expect((await other.run(['status', 'after'])).stderr).toContain('[NO_SUCH_RUN]')
  expect(await other.ok('artifacts', 'list', 'net')).toContain('net:1')
  expect(viewer.complaints).toEqual([])
})

it('shows the ranks of both nodes on the page of a run', async () => {
  const job = await TwoHosts.make({ shared: true, metrics: 1, steps: 20, rate: 100 })
  onTestFinished(() => job.dispose())
  for (const host of [0, 1]) job.start(host, 2 * host)
  await job.finished()
  await job.expectWhole()
  const viewer = await Viewer.open(job.place)
  onTestFinished(() => viewer.close())
  const [{ page }, [run], { metric }] = [viewer, job.place.runs(), job.place.points('latest')[0]!]
  const hosts = [0, 0, 1, 1].map((host) => job.net.name(host))
  await viewer.go(`#/run/${run}?tab=ranks`)
  await textsOf(page, '.heading .verdict').toEqual([expect.stringMatching(/^4 ranks, finished/)])
  await textsOf(page, '.processes tbody tr').toEqual(hosts.map((host) => expect.stringContaining(host)))
  await viewer.go(`#/run/${run}?point=${encodeURIComponent(JSON.stringify([run, metric, 10, 1]))}`)
  const shown = () =>
    page.locator('.step-ranks button').evaluateAll((all) =>
      all
        .map((one) => {
          const value = one.querySelector('[data-value]')?.getAttribute('data-value')
          return `${one.firstChild?.textContent} ${one.getAttribute('title')} ${value}`
        })
        .sort(),
    )
  const points = job.place.points('latest').filter(({ step }) => step === 10)
  await expect.poll(shown).toEqual(points.map(({ rank, value }) => `Rank ${rank} ${hosts[rank]} ${value}`))
  expect(viewer.complaints).toEqual([])
})
