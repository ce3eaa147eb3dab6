/**
 * Diagnosis: turns observations of training processes into findings. Pure.
 *
 * In: observations from heartbeats, and the time. Out: findings to store, and requests to agents.
 */
import { CrashDetector } from './crash/detector.ts'
import { GoodputTracker } from './goodput/spans.ts'
import { HangDetector } from './hang/index.ts'
import { StoppedRanks } from './hang/stopped.ts'
import { DriftDetector } from './numerics/drift.ts'
import { DuplicateDataDetector } from './numerics/duplicate-data.ts'
import { MemoryLeakDetector } from './numerics/memory-leak.ts'
import { NonfiniteDetector } from './numerics/nonfinite.ts'
import { PhaseTracker } from './phases/tracker.ts'
import { LoggedStragglers } from './straggler/logged.ts'
import { TimedStragglers } from './straggler/timed.ts'
import type { Detector, OnNan } from './types.ts'

/** In the order in which they run. Causes come before their consequences, which they suppress. */
export function createDetectors(onNan: OnNan = 'report'): Detector[] {
  const detectors: Detector[] = [new CrashDetector(), new NonfiniteDetector(onNan), new HangDetector()]
  detectors.push(new StoppedRanks(), new TimedStragglers(), new LoggedStragglers())
  detectors.push(new DriftDetector(), new DuplicateDataDetector(), new MemoryLeakDetector())
  return [...detectors, new GoodputTracker(), new PhaseTracker()]
}
