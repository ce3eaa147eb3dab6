/** On every other node, the agent has the intervals that releases without lib/base/cadence.ts had at most. */
import * as cadence from '../../../lib/base/cadence.ts'
import { me } from '../context.ts'

const isOlder = (): boolean => me().node.name.codePointAt(me().node.name.length - 1)! % 2 === 1

export const flushMsOf = (worldSize: number): number => (isOlder() ? 1000 : cadence.flushMsOf(worldSize))
export const slackOf = (worldSize: number): number => (isOlder() ? 1 : cadence.slackOf(worldSize))
