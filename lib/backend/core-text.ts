import { rolePrefix } from '../record/role-names.ts'
import type { StreamText } from './port.ts'

/** A line of output, as trackers without ranks show it: with several ranks, it says whose it is. */
export const ownedLine = (
  { role, rank, world, line }: Pick<StreamText, 'role' | 'rank' | 'world' | 'line'>,
): string => `${world > 1 || rolePrefix(role) !== '' ? `${rolePrefix(role)}rank ${rank}: ` : ''}${line}\n`
