/** The hidden command `rankzero agent`. */
import { agentOptions, runAgent } from '../../agent/index.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { keepRenewingPins } from '../../bucket/pins.ts'
import { findSetting } from '../../config/find.ts'
import { readConfig } from '../../config/layers.ts'
import { cliOf } from '../../daemon/spawn.ts'
import { runToExit } from '../to-exit.ts'
import { locksOf, meetingOf, read, runOf, setting, sources, text } from './flags.ts'

async function agent(argv: readonly string[]): Promise<number> {
  const flags = read(argv, ['meeting', 'run', 'dir', 'former'], ['every-node'])
  sources.layers = readConfig(process.env).layers
  const meeting = meetingOf(flags)
  const { dir: lockDir } = locksOf(meeting)
  const dir = setting(flags, 'dir')
  if (isBucketDir(dir)) keepRenewingPins(dir)
  return runAgent(agentOptions({
    // A head that it starts meets it there, whatever has changed meanwhile.
    meeting, run: runOf(flags, 'run'), env: { ...process.env, RANKZERO_LOCK_DIR: lockDir },
    dir, lockDir, spoolCap: setting(flags, 'spoolCap'),
    overflowCap: setting(flags, 'overflowCap'), exitTimeoutMs: setting(flags, 'exitTimeoutMs'),
    systemMetricsMs: setting(flags, 'systemMetrics'), provenance: setting(flags, 'provenance'),
    secretFile: setting(flags, 'secretFile'),
    hasExitTimeout: findSetting('exitTimeoutMs', sources).origin.from !== 'default',
    former: text(flags, 'former'), everyNode: flags['every-node'] === true, cli: cliOf(process.env),
  }))
}

// Its sockets and timers would keep a process alive that has nothing more to do.
void runToExit(async () => process.exit(await agent(process.argv.slice(3))))
