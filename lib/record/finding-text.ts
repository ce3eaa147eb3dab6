/** Findings as people read them, the same on stderr, in `status`, in the dashboard and in webhooks. Pure. */
import type { Finding, Stack } from './diagnosis.ts'
import { FINDING_LINE_CHARS_MAX } from './limits.ts'
import { ranksText } from './rank-text.ts'
import { rolePrefix } from './role-names.ts'

/** At most `max` UTF-16 units; a cut is marked and never splits a character. */
export const shorten = (text: string, max: number): string =>
  text.length <= max ? text : `${text.slice(0, max - 1).replace(/[\ud800-\udbff]$/, '')}…`

/** Like `shorten`, but it cuts after a whole word if one ends in the second half. */
export function shortenAtWord(text: string, max: number): string {
  const space = text.length <= max ? -1 : text.lastIndexOf(' ', max - 2)
  return space > max / 2 ? `${text.slice(0, space)} …` : shorten(text, max)
}

const LABELS: Readonly<Record<string, string>> = {
  nonfinite: 'NaN/Inf',
  duplicate_data: 'duplicate data',
  memory_leak: 'memory leak',
}

export const findingLabel = ({ kind }: Finding): string => LABELS[kind] ?? kind

export type FindingStep = Pick<Finding, 'step' | 'stepCounter'>

/** Whether the step is known not to be one of the charts. */
export const isOffChart = ({ stepCounter }: FindingStep): boolean =>
  stepCounter !== undefined && stepCounter !== 'logged'

/** Such as `step 90` or `optimizer step 22`. */
export const stepText = (at: FindingStep): string =>
  `${isOffChart(at) ? `${at.stepCounter} ` : ''}step ${at.step}`

const whoOf = ({ role, ranks }: Pick<Stack, 'role' | 'ranks'>): string =>
  `${rolePrefix(role)}${ranksText(ranks)}`

/** Detectors name ranks and step in their messages; a script's alert does not. */
export function findingMessage(finding: Finding): string {
  const { kind, message, level, step } = finding
  if (kind !== 'alert') return message
  return `${message} (${level}, ${whoOf(finding)}${step === null ? '' : `, step ${step}`})`
}

/** One line of bounded length. It may still hold control characters. */
export const findingLine = (finding: Finding): string =>
  `${findingLabel(finding)}: ${shorten(findingMessage(finding).replace(/\s+/g, ' '), FINDING_LINE_CHARS_MAX)}`

/** Only the kind, the culprits and the step, for a heading above the whole message. */
export function findingSummary(finding: Finding): string {
  const { ranks, step } = finding
  const who = ranks.length === 0 ? 'origin unknown' : whoOf(finding)
  return `${findingLabel(finding)}: ${who}${step === null ? '' : `, ${stepText(finding)}`}`
}

/** The traceback, or the stacks with the culprits' first. Each has a heading and lines, innermost last. */
export function findingDetails(finding: Finding): { heading: string; lines: string[] }[] {
  const { traceback = '', stacks = [], ranks } = finding
  if (traceback !== '') return [{ heading: 'traceback', lines: traceback.trimEnd().split('\n') }]
  const isCulprit = (stack: Stack): number => Number(stack.ranks.some((rank) => ranks.includes(rank)))
  return stacks
    .toSorted((a, b) => isCulprit(b) - isCulprit(a))
    .map((stack) => ({
      heading: `stack of ${whoOf(stack)}${stack.collective === undefined ? '' : `, in ${stack.collective}`}`,
      lines:
        stack.frames.length === 0
          ? [stack.error ?? 'the stack could not be read']
          : stack.frames.map(({ file, line, function: name }) => `File "${file}", line ${line}, in ${name}`),
    }))
}
