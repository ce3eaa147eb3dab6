/** Who a process here would be: which source decided, and which disagree. */
import { isAlone, NODE_LEVEL, type Identity, type Meeting } from '../../rank/index.ts'
import type { Finding } from '../../backend/index.ts'

export function identityFindings(
  identity: Identity, env: NodeJS.ProcessEnv, meeting: Meeting, above: { name: string; pid: number } | null,
): Finding[] {
  const { rank, worldSize, source } = identity
  const explicit = 'if that is wrong, pass rank and worldSize to init()'
  const found: Finding[] = identity.conflicts.map((other) => ({
    level: 'warning', remedy: `${source} takes precedence; ${explicit}`,
    what: `${other.source} (${other.variables.join(', ')}) reports rank ${other.rank} of ${other.worldSize}, `
      + `but ${source} reports rank ${rank} of ${worldSize}`,
  }))
  for (const other of identity.rejected) {
    found.push({ level: 'info', what: `${other.source} is ignored: ${other.why}`, remedy: explicit })
  }
  const nodeLevel = NODE_LEVEL.filter((name) => env[name] !== undefined)
  if (nodeLevel.length > 0 && source === 'single') {
    const what = `${nodeLevel.join(', ')} count nodes or pods, not processes`
    const remedy = 'start the processes of each node with a launcher that assigns ranks (torchrun, --nproc)'
    found.push({ level: 'info', what, remedy })
  }
  if (above !== null && source === 'single') {
    const what = `${above.name} (pid ${above.pid}) started this process, but did not assign it a rank`
    const remedy = 'in the launcher command, replace your program with "rankzero doctor"'
    found.push({ level: 'info', what, remedy })
  }
  if (isAlone(meeting, identity)) {
    found.push({
      level: 'warning',
      what: `rank ${rank} of ${worldSize}, but the ranks share no rendezvous ID: each logs to a separate run`,
      remedy: 'prefix the launch command with "rankzero run --", or set MASTER_ADDR and MASTER_PORT',
    })
  }
  return found
}
