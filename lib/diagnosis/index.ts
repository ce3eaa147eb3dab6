/**
 * Diagnosis: turns observations of training processes into findings. Pure.
 *
 * In: observations from heartbeats, and the time. Out: findings to store, and requests to agents.
 */
import { CrashDetector } from './crash/detector.ts'
import { GoodputTracker } from './goodput/spans.ts'
import { HangDetector } from './hang/index.ts'
import { LoggedStragglers } from './straggler/logged.ts'
import { TimedStragglers } from './straggler/timed.ts'
import type { Detector } from './types.ts'

/** In the order in which they run. Causes come before their consequences, which they suppress. */
export function createDetectors(): Detector[] {
  const detectors: Detector[] = [new CrashDetector(), new HangDetector()]
  detectors.push(new TimedStragglers(), new LoggedStragglers())
  return [...detectors, new GoodputTracker()]
}
