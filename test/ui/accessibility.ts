/** Runs axe-core on a page of the dashboard. */
import axe from 'axe-core'
import type { Page } from 'playwright-core'

const LABEL_RULE = 'label-content-name-mismatch'

/** The violations of axe's default rules, and of the rule that a control's name contains its text. */
export async function violationsOn(page: Page): Promise<axe.Result[]> {
  await page.evaluate(axe.source)
  const check = async (options: axe.RunOptions): Promise<axe.Result[]> => {
    const all = JSON.stringify({ ...options, resultTypes: ['violations'] })
    return (await page.evaluate<axe.AxeResults>(`axe.run(${all})`)).violations
  }
  const setDisplay = (display: string): Promise<void> =>
    page.locator('.middle-cut.split').evaluateAll((all, to) => {
      for (const one of all) one.style.display = to
    }, display)
  const violations = await check({ rules: { [LABEL_RULE]: { enabled: false } } })
  // axe reads flex items as separate words, although the halves of a name are drawn without a gap.
  await setDisplay('block')
  violations.push(...(await check({ runOnly: [LABEL_RULE] })))
  await setDisplay('')
  return violations
}
