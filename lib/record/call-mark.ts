/**
 * The mark of a call that passed no step. Pure.
 *
 * It is one whole number, `8 * tick + placement`, and 0 stands for a call with a step. A values record has it
 * beside its step, and the body of a counts or asset record has it as `call`. The aggregator matches marked
 * calls across ranks, and keeps those of a rank's processes apart (docs/contributing/merging.md).
 */

/** How a call got its step. */
export const Placement = {
  /** Its process counted the step. */
  counted: 1,
  /** It shares the step that an earlier call of its process passed, and stays there. */
  pinned: 2,
  /** A histogram or file at the counted step of the previous call of its process. */
  attached: 3,
  /** A further part of the previous counts record. */
  continued: 4,
  /** The aggregator has replaced the step that its process counted. */
  moved: 5,
  /** The aggregator found no row for it. Its step is the one that its process counted. */
  unmatched: 6,
  /** Its process numbers the values of each metric separately, as the MLflow drop-in does. */
  numbered: 7,
} as const
export type Placement = (typeof Placement)[keyof typeof Placement]

const PLACEMENTS = 8

/** @param tick The optimizer steps that all ranks have taken together, or 0 if the process cannot tell. */
export const markOf = (placement: Placement, tick = 0): number => PLACEMENTS * tick + placement

export const placementOf = (mark: number): number => mark % PLACEMENTS

export const tickOf = (mark: number): number => Math.floor(mark / PLACEMENTS)

/** The mark of a counts or asset record; 0 if it has none, or a malformed one. */
export const markIn = ({ call }: Record<string, unknown>): number =>
  typeof call === 'number' && Number.isSafeInteger(call) && call > 0 ? call : 0

/** Whether the aggregator found no row for the call of a counts or asset record. */
export const isUnmatched = (body: Record<string, unknown>): boolean =>
  placementOf(markIn(body)) === Placement.unmatched
