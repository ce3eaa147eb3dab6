/** Publishes and withdraws the report of a full disk (journal/disk-fault.ts). */
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Backend } from '../../backend/index.ts'
import { wallMs } from '../../base/clock.ts'
import { whyNotOurs } from '../../base/files.ts'
import {
  diskFaultPath, fullDiskRemedy, listDiskFaults, readDiskFault, type DiskFault,
} from '../../journal/disk-fault.ts'
import { makeDirectory } from '../../ledger/durable.ts'
import { fullDiskIn, fullDiskOf, fullDiskText, probeFullDisk } from '../../ledger/full-disk.ts'
import { readBegun, readMeeting } from '../../lock/index.ts'
import { meetingOfRun } from '../../rank/index.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { replaceFile } from '../../base/temporary.ts'
import type { AggregatorOptions } from '../options.ts'

type Place = Pick<DiskFault, 'meeting' | 'run' | 'dir'>

/** Wraps the `local` backend, to report the status while the disk refuses the ledger or status.json. */
export function withDiskFaults(local: Backend, options: AggregatorOptions, place: Place): Backend {
  // An earlier aggregator may have left a report.
  let isReported = true
  return {
    ...local,
    status(status) {
      const isWritten = local.status(status)
      const errno = fullDiskIn(status.fault) ?? (isWritten ? null : probeFullDisk(place.dir))
      if (errno !== null) publish(options, place, fullDiskText(errno, place.dir), status)
      else if (isReported) withdraw(options, place)
      isReported = errno !== null
      return isWritten
    },
  }
}

/** Reports `error`, which keeps the aggregator from starting, if its cause is a full disk. */
export function reportFailedStart(options: AggregatorOptions, won: Place | null, error: unknown): void {
  const errno = fullDiskOf(error)
  if (errno === null) return
  const place = won ?? intendedPlace(options)
  // The lock directory may be the one that is full.
  const isLockDir = error instanceof Error && error.message.includes(`${options.lockDir}/`)
  publish(options, place, fullDiskText(errno, isLockDir ? options.lockDir : place.dir), null)
}

/** The run as it was requested, or as an earlier aggregator of this meeting has named it. */
function intendedPlace(options: AggregatorOptions): Place {
  const { lockDir, runDir, parent } = options
  const meeting = options.meeting ?? meetingOfRun(options.run ?? '', process.getuid?.() ?? 0)
  const earlier = options.fresh ? null : readMeeting(lockDir, meeting) ?? readBegun(lockDir, meeting)
  const run = options.run ?? earlier?.run ?? null
  return { meeting, run, dir: runDir ?? (earlier?.run === run ? earlier.dir : join(parent, run ?? '')) }
}

function publish(
  options: AggregatorOptions, { meeting, run, dir }: Place, fault: string, status: RunStatus | null,
): void {
  const { shmDir } = options
  if (shmDir === undefined) return
  // An id that a failed start has minted may not last.
  const name = status?.run ?? options.run ?? '--all'
  const sync = `rankzero sync ${name} --dir ${run === null ? dir : dirname(dir)}`
  const earlier = status === null ? readDiskFault(shmDir, meeting) : null
  const report: DiskFault = {
    meeting, run, dir, fault, remedy: fullDiskRemedy(sync), at: Math.max(wallMs(), status?.updatedAt ?? 0),
    status: earlier?.dir === dir ? earlier.status : status,
  }
  try {
    makeDirectory(shmDir, 0o700)
    if (whyNotOurs(shmDir) !== null) return
    replaceFile(diskFaultPath(shmDir, meeting), JSON.stringify(report), { mode: 0o600 })
  } catch {
    // Readers then ask the file system for its free space, and mark their counts as outdated.
  }
}

function withdraw({ shmDir }: AggregatorOptions, { meeting, dir }: Place): void {
  if (shmDir === undefined) return
  for (const report of listDiskFaults(shmDir)) {
    if (report.meeting !== meeting && report.dir !== dir) continue
    rmSync(diskFaultPath(shmDir, report.meeting), { force: true })
  }
}
