import { execFileSync } from 'node:child_process'
import { closeSync, constants, mkdirSync, openSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { runAgent } from '../../lib/agent/index.ts'
import { PROVENANCE_END_MS } from '../../lib/agent/limits.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Told } from '../../lib/record/provenance.ts'
import { MiniHead, until } from './mini-head.ts'
import { makePlace, Owner, type Place } from './place.ts'

const cleanups: (() => void)[] = []
afterEach(() => {
  for (const clean of cleanups.splice(0).reverse()) clean()
})

function begin(): Place {
  const place = makePlace({ provenance: true, systemMetricsMs: 0 })
  cleanups.push(() => place.remove())
  return place
}

async function headOf(
  { options }: Place, how: ConstructorParameters<typeof MiniHead>[1] = {},
): Promise<MiniHead> {
  const head = await new MiniHead(options.dir, how).listen(options.lockDir, options.meeting)
  cleanups.push(() => head.close())
  return head
}

/** All that agents have told this head, in order. */
const toldTo = (head: MiniHead): Told => [...head.books.values()].flatMap(({ batches }) => batches)
  .flatMap(({ payloads }) => payloads).filter(({ kind }) => kind === Kind.facts)
  .flatMap(({ body }) => (JSON.parse(new TextDecoder().decode(body)) as { provenance: Told }).provenance)

function factsOf(head: MiniHead, { instance }: Owner): object {
  const told = toldTo(head).filter(({ of }) => of.includes(instance))
  return Object.assign({}, ...told.map(({ facts }) => facts)) as object
}

function repository(root: string): string {
  const dir = join(root, 'net')
  mkdirSync(dir)
  const git = (...args: string[]): unknown =>
    execFileSync('git', ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org', ...args], { cwd: dir })
  writeFileSync(join(dir, 'train.py'), '')
  git('init', '-q', '-b', 'main')
  git('add', '.')
  git('commit', '-q', '-m', 'first')
  writeFileSync(join(dir, 'train.py'), 'lr = 1\n')
  return dir
}

describe('an agent tells what made its ranks', () => {
  test('once for those that are alike, also if they are gone before it comes', async () => {
    const place = begin()
    const directory = repository(place.root)
    const head = await headOf(place)
    const owners = [0, 1, 2].map((rank) =>
      new Owner(place, { rank, worldSize: 3, localRank: rank }, { runtime: { directory, python: '3.9.1' } }))
    for (const owner of owners) owner.end()
    const instances = owners.map(({ instance }) => instance).sort().join()
    expect(await runAgent(place.options)).toBe(0)
    const commits = toldTo(head).filter(({ facts }) => 'commit' in facts)
    expect(commits).toEqual([{
      of: expect.toSatisfy((of: string[]) => of.toSorted().join() === instances),
      facts: { commit: expect.stringMatching(/^[0-9a-f]{40}$/), branch: 'main' },
    }])
    expect(factsOf(head, owners[2]!)).toMatchObject({ python: '3.9.1', directory, changed: 1 })
    expect(readdirSync(place.options.dir).filter((name) => name.endsWith('.patch'))).toHaveLength(1)
  })

  test('again to a head that begins another ledger', async () => {
    const place = begin()
    const first = await headOf(place)
    const owner = new Owner(place, {}, { runtime: { directory: repository(place.root) } })
    const done = runAgent(place.options)
    await until(() => 'commit' in factsOf(first, owner), 'the commit')
    first.close()
    const next = await headOf(place, { ledger: 'ledger-2', term: 2 })
    await until(() => 'commit' in factsOf(next, owner), 'the commit, once more')
    expect(factsOf(next, owner)).toEqual(factsOf(first, owner))
    owner.end()
    expect(await done).toBe(0)
  })

  test('also where the head comes long after a rank that has ended', async () => {
    const place = begin()
    const owner = new Owner(place, {}, { runtime: { python: '3.9.1' } })
    owner.end()
    const done = runAgent(place.options)
    await new Promise((resolve) => setTimeout(resolve, PROVENANCE_END_MS + 500))
    const head = await headOf(place)
    expect(await done).toBe(0)
    expect(factsOf(head, owner)).toMatchObject({ python: '3.9.1' })
  })

  test('nothing of a program that began long ago: its files may be others now', async () => {
    const place = begin()
    const head = await headOf(place)
    const runtime = { directory: repository(place.root) }
    new Owner(place, { startedAt: Date.now() - 3_600_000 }, { runtime }).end()
    expect(await runAgent(place.options)).toBe(0)
    expect(toldTo(head)).toEqual([])
  })

  test('and no end waits for a git that hangs', async () => {
    const place = begin()
    const head = await headOf(place)
    const directory = join(place.root, 'stuck')
    mkdirSync(join(directory, '.git/objects'), { recursive: true })
    mkdirSync(join(directory, '.git/refs'))
    const pipe = join(directory, '.git/HEAD')
    execFileSync('mkfifo', [pipe])
    const owner = new Owner(place, {}, { runtime: { directory } })
    const done = runAgent(place.options)
    owner.end()
    await until(() => head.books.get(owner.instance)?.end != null, 'its end')
    // It opens only while somebody waits to read.
    closeSync(openSync(pipe, constants.O_WRONLY | constants.O_NONBLOCK))
    expect(factsOf(head, owner)).toMatchObject({ directory })
    expect(await done).toBe(0)
  })
})
