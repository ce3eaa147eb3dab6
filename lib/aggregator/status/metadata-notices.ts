/** Tells the job what the run's metadata does not show as the script gave it. */
import { printable } from '../../base/printable.ts'
import type { Notice } from '../../journal/notices.ts'
import { refusalAdvice } from '../../record/refusal-text.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { HIDDEN } from '../../record/secret-names.ts'
import type { State } from '../../state/index.ts'
import type { Bodies } from '../../record/index.ts'
import type { Session } from '../../session/index.ts'
import { isInherited } from '../../state/membership/members.ts'
import type { Details, Member } from '../../state/model.ts'
import type { Part } from '../part.ts'

const NAMED_MAX = 20
/** The newest ranks stand for their launch, so that a tick does not grow with the world size. */
const MEMBERS_CHECKED = 64
const DIFFERENT_NAMES =
  'the ranks of this job pass different names to init(), but they log to one run, and their values are ' +
  'merged. If they are separate trainings, call init(rank=0, world_size=1) in each'

/** Independent tasks of one launcher look like ranks. Their names are the only sign, and no proof. */
export const differentNames = (state: State): Part => ({
  get notices() {
    const launch = state.roster.recent.findLast((one) => one.launch?.kind === 'ranks')?.launch
    const names = (launch?.members ?? []).map((one) => (one.unpack().open as { name?: unknown } | null)?.name)
    const isMixed = new Set(names.filter((name) => name !== undefined)).size > 1
    return isMixed && launch?.worldSize !== 1 ? [{ id: 'names', line: DIFFERENT_NAMES }] : []
  },
})

/** The training goes on, so nothing else tells the job that its run has no claim to its key. */
export const refusedKey = (run: string, session: Pick<Session, 'last'>): Part => ({
  get notices() {
    const { reason, key } = session.last
    return reason === null ? [] : [{ id: 'key', line: printable(`${reason}; ${refusalAdvice(run, key)}`) }]
  },
})

const openOf = (member: Member): Partial<Bodies['open']> => member.unpack().open ?? {}

/** What a launch has passed to `init()` in vain. */
export function overruledMetadata(state: State, session: Pick<Session, 'last' | 'isChanging'>): Part {
  const notices = new Map<string, Notice>()
  const tell = (id: string, line: string): unknown => notices.set(id, { id, line: printable(line) })
  const checked = new WeakSet<Member>()
  /** Without `pool` members and children. */
  const seenRanks = new Set<Member['rank']>()
  const check = (member: Member, supervisor: Member | undefined): void => {
    const { origin } = member.unpack()
    const open = openOf(member)
    const isDecided = seenRanks.has(member.rank) || origin.rank === 0
    seenRanks.add(member.rank)
    for (const part of isDecided ? (['project', 'name'] as const) : []) {
      if ([undefined, session.last[part]].includes(open[part])) continue
      tell(
        part,
        `the run keeps its ${part} '${session.last[part]}', so '${open[part]}' from init() is ignored`,
      )
    }
    const { node, dir } = supervisor?.unpack().origin ?? origin
    if (node === origin.node && dir !== origin.dir) {
      tell(
        'dir',
        `the run is stored in ${dir}, not in ${origin.dir}. To change that, pass --dir to rankzero run`,
      )
    }
  }
  return {
    get notices() {
      return [...notices.values()]
    },
    tick() {
      if (session.isChanging) return
      const present = state.roster.recent
        .slice(-MEMBERS_CHECKED)
        .filter(({ index }) => index >= state.present.first)
      for (const member of present.filter((one) => !checked.has(one) && one.unpack().open !== null)) {
        checked.add(member)
        const { role, jobRole, pool, shared, parent, meeting } = member.unpack().origin
        if (role !== 'worker' || jobRole || pool || shared || parent || isInherited(member)) continue
        const isSupervisor = ({ origin }: Details): boolean =>
          origin.role === 'supervisor' && origin.meeting === meeting
        check(
          member,
          present.find((one) => isSupervisor(one.unpack())),
        )
      }
    },
  }
}

/** The dotted names below `name` whose text has a redacted part. */
function redactedIn(name: string, value: unknown): string[] {
  if (typeof value === 'string') return value.includes(HIDDEN) ? [name] : []
  if (typeof value !== 'object' || value === null) return []
  const nameOf = (key: string): string => (Array.isArray(value) ? name : `${name}.${key}`)
  return Object.entries(value).flatMap(([key, each]) => redactedIn(nameOf(key), each))
}

const redactedOf = ({ params, name, group, notes, tags = [] }: RunStatus): string[] => [
  ...params.flatMap(({ key, value }) => redactedIn(`hyperparameter ${key}`, value)),
  ...Object.entries({ name, group, notes }).flatMap(([what, text]) => redactedIn(`the run's ${what}`, text)),
  ...tags.flatMap((tag) => redactedIn(`tag '${tag}'`, tag)),
]

/** Agents redact on every node, so the status is the one place where each is seen once. */
export function redactions(): Part {
  const [told, notices]: [Set<string>, Notice[]] = [new Set(), []]
  return {
    notices,
    statusWritten(status) {
      if (told.size >= NAMED_MAX) return
      const fresh = [...new Set(redactedOf(status))].filter((one) => !told.has(one)).slice(0, NAMED_MAX)
      if (fresh.length === 0) return
      for (const one of fresh) told.add(one)
      const line =
        `stored ${HIDDEN} in place of what looks like a secret in: ${fresh.join(', ')}. ` +
        'The script keeps the real value. If it is no secret, see "Redaction" in the manual'
      notices.push({ id: `redacted:${fresh.join()}`, line: printable(line) })
    },
  }
}
