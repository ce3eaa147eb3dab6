/** What the documents name is there: tests that hold a promise, pages behind links, pages that code cites. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { dirname, relative } from 'node:path/posix'
import { describe, expect, it } from 'vitest'

const ROOT = join(import.meta.dirname, '..')
const ROOMS = [
  'agent', 'aggregator', 'artifact', 'bounds', 'comet', 'delivery', 'drill', 'journal', 'launchers', 'ledger',
  'lock', 'logger', 'matching', 'power', 'python', 'query', 'scenario', 'security', 'session', 'sim', 'state',
  'transport', 'ui',
].join('|')
const NAMED = new RegExp(`\`((?:${ROOMS})/[a-z.-]+)\``, 'g')

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

/** Files below some folders of the checkout, by paths from its root. */
function filesOf(folders: readonly string[], kind: RegExp): string[] {
  return folders.flatMap((folder) => readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .map((path) => `${folder}/${path}`)
    .filter((path) => kind.test(path) && !/\/(node_modules|build|results|\.cache)\//.test(path)))
}

const PAGES = [
  ...filesOf(['docs', 'test', 'examples'], /\.md$/),
  'README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'bench/README.md', 'bench/details.md',
]

describe('documents', () => {
  it.each(['contributing/security', 'reference/guarantees'])('%s names tests that there are', (document) => {
    const named = [...read(`docs/${document}.md`).matchAll(NAMED)].map((found) => found[1]!)
    expect(named.length).toBeGreaterThan(8)
    expect(named.filter((name) => !existsSync(join(ROOT, 'test', `${name}.test.ts`)))).toEqual([])
  })

  it.each(PAGES)('%s: its links lead to files and headings', (page) => {
    expect(brokenLinks(page, read(page))).toEqual([])
  })

  it.each(['CHANGELOG.md', 'docs/reference/compatibility.md'])('%s leads to the upgrade notes', (page) => {
    expect(read(page)).toContain('/guide/upgrading.md)')
  })

  it('the index leads to every page of docs/ but the upgrade notes', () => {
    const index = read('docs/README.md')
    const pages = filesOf(['docs'], /\.md$/).map((path) => relative('docs', path))
    expect(pages.filter((path) => path !== 'README.md' && !index.includes(`(${path})`))).toEqual([
      'guide/upgrading.md',
    ])
  })

  it('the sources cite pages that there are', () => {
    const sources = filesOf(['lib', 'native', 'examples', 'bench', 'test'], /\.(ts|js|py|c|h)$/)
      // They are about pages, and make some up.
      .filter((path) => !/^test\/(documents\.test|reference\/)/.test(path))
    // A Markdown link belongs to a generated page, and is checked there.
    const withoutLinks = (path: string): string => read(path).replace(/\]\([^)\s]+\)/g, '')
    const cited = sources.flatMap((path) =>
      [...withoutLinks(path).matchAll(/(?<![\w.*/-])[\w./-]*\w\.md\b/g)].map(([name]) => ({ path, name })))
    expect(cited.length).toBeGreaterThan(10)
    const isThere = ({ path, name }: { path: string; name: string }): boolean =>
      [name, join(dirname(path), name)].some((one) => existsSync(join(ROOT, one)))
    expect(cited.filter((one) => !isThere(one))).toEqual([])
  })

  it.each(PAGES.filter((page) => page.startsWith('docs/')))('%s names sources that there are', (page) => {
    const sources = /`((?:lib|test|bench|native)\/[\w./-]*\w)`/g
    const named = [...read(page).matchAll(sources)].map((found) => found[1]!)
    const examples = page.endsWith('backends.md') ? ['lib/backend/tsv.ts'] : []
    expect(named.filter((name) => !examples.includes(name) && !existsSync(join(ROOT, name)))).toEqual([])
  })

  it('a link that leads nowhere is found', () => {
    expect(brokenLinks('docs/README.md', '[a](none.md) [b](README.md#none) [c](README.md) [d](https://e.f)'))
      .toEqual(['none.md', 'README.md#none'])
  })
})

/** As GitHub makes them: small letters, spaces as hyphens, no other signs. */
const anchorOf = (heading: string): string =>
  heading.toLowerCase().replace(/[^\p{L}\p{N}\s_-]/gu, '').trim().replace(/\s/g, '-')

function brokenLinks(page: string, text: string): string[] {
  const prose = text.replace(/^```[^]*?^```$/gm, '')
  const links = [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map((found) => found[1]!)
  return links.filter((link) => !/^https?:/.test(link)).filter((link) => {
    const [path = '', anchor] = link.split('#')
    const target = path === '' ? page : join(dirname(page), path)
    if (!existsSync(join(ROOT, target))) return true
    if (anchor === undefined) return false
    return ![...read(target).matchAll(/^#+ (.*)$/gm)].some(([, heading]) => anchorOf(heading!) === anchor)
  })
}
