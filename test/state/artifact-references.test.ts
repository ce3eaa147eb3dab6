/** What `status` shows of the inputs of a run: "External references" in docs/reference/artifacts.md. */
import { expect, it } from 'vitest'
import { ARTIFACTS_SHOWN_MAX } from '../../lib/artifact/limits.ts'
import type { ArtifactPart } from '../../lib/record/artifact.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

const URI = 's3://bucket/digits'

const listing = (digit: string) => ({ list: { sha256: digit.repeat(64), size: 80 }, files: 2, bytes: 700 })

/** A rank that has made these calls, and the agent of its node. */
function run(...calls: object[]) {
  const rank = new Sender(originOf('0'.repeat(32), 0, { worldSize: 1 }))
  const agent = new Sender(originOf('a'.repeat(32), -1, { role: 'agent' }))
  for (const call of calls) rank.say(Kind.artifact, call)
  const desk = new Desk().join(rank).join(agent).take(rank)
  const report = (result: Partial<ArtifactPart>, seq = 1): void => {
    desk.take(agent.say(Kind.artifact, { part: { of: rank.instance, seq, host: 'n0', ...result } }))
  }
  return { desk, report, view: () => desk.state.artifacts.view() }
}

it('shows no artifacts for a run without any', () => {
  expect(run().view()).toBeNull()
})

it('records the version that an alias meant, and does not take it for a reference', () => {
  const { view } = run({ use: 'net:latest', version: 'net:3' }, { use: 'vision/missing:1' })
  expect(view()).toEqual({ count: 0, newest: [], used: ['net:3', 'vision/missing:1'] })
})

it('shows each URI once, with its own size and digest when it has been listed', () => {
  const { desk, report, view } = run({ use: URI }, { use: 'file:///data' }, { use: URI })
  expect(view()?.references).toEqual([{ uri: URI }, { uri: 'file:///data' }])
  report({ read: URI, ...listing('1') })
  const references = [{ uri: URI, ...listing('1') }, { uri: 'file:///data' }]
  expect(view()).toEqual({ count: 0, newest: [], used: [URI, 'file:///data'], references })
  expect(desk.restart().state.artifacts.view()?.references).toEqual(references)
})

it('keeps the first listing, so that a later change of the data can be detected', () => {
  const { report, view } = run({ use: URI }, { use: URI }, { use: URI })
  report({ read: URI, ...listing('1') })
  report({ read: URI, ...listing('2') }, 2)
  report({ read: URI, error: 'access denied' }, 3)
  expect(view()?.references).toEqual([{ uri: URI, ...listing('1') }])
})

it('shows why a listing failed until another one succeeds', () => {
  const { report, view } = run({ use: URI }, { use: URI })
  report({ read: URI, error: 'access denied' })
  expect(view()?.references).toEqual([{ uri: URI, error: 'access denied' }])
  report({ read: URI, ...listing('2') }, 2)
  expect(view()?.references).toEqual([{ uri: URI, ...listing('2') }])
})

it('makes a version of a logged reference, which is not an input', () => {
  const { desk, report, view } = run({ name: 'digits', type: 'dataset', step: null, call: 0, uri: URI })
  expect(desk.state.artifacts.due(false)).toEqual([])
  report(listing('1'))
  expect(desk.state.artifacts.due(false)).toMatchObject([
    { name: 'digits', type: 'dataset', missing: [], parts: [{ rank: 0, part: listing('1') }] },
  ])
  expect([view()?.references, view()?.used]).toEqual([undefined, undefined])
})

it('limits the inputs that status lists', () => {
  const uses = Array.from({ length: ARTIFACTS_SHOWN_MAX + 1 }, (_, i) => ({ use: `${URI}/${i}` }))
  const { references, used } = run(...uses).view()!
  expect([references?.length, used?.length]).toEqual([ARTIFACTS_SHOWN_MAX, ARTIFACTS_SHOWN_MAX])
})
