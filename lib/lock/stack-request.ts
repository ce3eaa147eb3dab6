/**
 * Asks the aggregator of a run for the stacks of all ranks. Request and answer are files in the run
 * directory, so that the command needs neither a route to the head node nor the run secret.
 */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { monotonicMs } from '../base/clock.ts'
import { readPlain } from '../base/files.ts'
import type { StacksAnswer } from '../record/diagnosis.ts'
import { STACKS_BYTES_MAX, STACKS_POLL_MS, STACKS_TIMEOUT_MS } from './limits.ts'

export const stacksRequestPath = (runDir: string): string => join(runDir, 'stacks.request')
export const stacksAnswerPath = (runDir: string): string => join(runDir, 'stacks.json')

/**
 * @param runDir The directory of a live run.
 * @returns Null if no aggregator has answered within `timeoutMs`.
 * @throws The system's error if the directory is not writable.
 */
export async function requestStacks(
  runDir: string,
  timeoutMs = STACKS_TIMEOUT_MS,
): Promise<StacksAnswer | null> {
  // The clocks of two hosts cannot be compared, so a new answer is one that differs from the last.
  const previous = readAnswer(runDir)?.at
  writeFileSync(stacksRequestPath(runDir), '')
  for (const deadline = monotonicMs() + timeoutMs; monotonicMs() < deadline;) {
    await sleep(STACKS_POLL_MS)
    const answer = readAnswer(runDir)
    if (answer !== null && answer.at !== previous) return answer
  }
  rmSync(stacksRequestPath(runDir), { force: true })
  return null
}

function readAnswer(runDir: string): StacksAnswer | null {
  try {
    return JSON.parse(readPlain(stacksAnswerPath(runDir), STACKS_BYTES_MAX).toString()) as StacksAnswer
  } catch {
    return null
  }
}
