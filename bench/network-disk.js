/** Traces a job whose disk looks like NFS. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { benchPath } from './kit.js'

/**
 * The arguments of strace that precede the job's command. In the job, a preloaded library makes the directory
 * that `RZ_NETWORK` names look like NFS. Each line of the trace has a PID and a time.
 * @param {string} folder gets the library, and the file `trace`
 * @param {string} calls the system calls to record, as for `-e trace=`
 * @returns {{ args: string[], trace: string }}
 */
export function straceOnNetworkDisk(folder, calls) {
  const [library, trace] = [join(folder, 'network.so'), join(folder, 'trace')]
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, benchPath('../test/scenario/network.c'), '-ldl'])
  const output = ['-ttt', '-s999', '-o', trace]
  return {
    args: ['-f', '--seccomp-bpf', ...output, '-e', `trace=${calls}`, '-E', `LD_PRELOAD=${library}`],
    trace,
  }
}
