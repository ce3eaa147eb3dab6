/**
 * Removes what wandb's settings keep from W&B. The run keeps all of it. Pure.
 *
 * An opt-out is the name of a switch, `host=ALIAS` or `ignore_globs=PATTERN`. `_compat/wandb/opt_outs.py`
 * makes the same of a script's settings.
 */
import { sha256 } from '../../rank/sha256.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { StreamSystem, StreamText } from '../port.ts'

const TRUE = /^(1|true|t|yes|y|on)$/i

/** Each switch, and the values that make it withhold something. */
const SWITCHES = {
  disable_git: TRUE,
  x_disable_meta: TRUE,
  x_disable_stats: TRUE,
  x_disable_machine_info: TRUE,
  x_save_requirements: /^(0|false|f|no|n|off)$/i,
  console: /^off$/,
  // They name wandb's own system metrics, so any selection withholds all of ours.
  x_stats_keep: /^(?!\*?$)/,
  x_stats_drop: /./,
}

/** @param settingOf The text of a wandb setting; '' if it is not set. */
export function optOutsOf(settingOf: (name: string) => string): string[] {
  const switches = Object.entries(SWITCHES).filter(([name, values]) => values.test(settingOf(name).trim()))
  const globs = settingOf('ignore_globs').split(',').filter(Boolean)
  const host = settingOf('host')
  return [
    ...switches.map(([name]) => name),
    ...globs.map((glob) => `ignore_globs=${glob}`),
    ...(host === '' ? [] : [`host=${host}`]),
  ]
}

/** As in wandb, `*` and `?` match no slash, but do match a leading dot. An invalid glob matches nothing. */
function matches(glob: string, path: string): boolean {
  const source = glob.trim().replace(/\\.|\[[^\]]+\]|\*+|./gsu, (part) => {
    if (part.startsWith('*')) return '[^/]*'
    if (part === '?') return '[^/]'
    if (part.startsWith('[') && part.length > 1) return part
    return RegExp.escape(part.replace(/^\\(?=.)/su, ''))
  })
  try {
    return new RegExp(`^${source}$`, 'su').test(path)
  } catch {
    return false
  }
}

export class OptOuts {
  readonly #all: () => readonly string[]

  /** @param all A script adds its own after the backend has opened. */
  constructor(all: () => readonly string[]) {
    this.#all = all
  }

  /** @param path Below the run's files in W&B. */
  ignores(path: string): boolean {
    return this.#valuesOf('ignore_globs').some((glob) => matches(glob, path))
  }

  /** The status as W&B may see it. */
  status(status: RunStatus): RunStatus {
    const { commit, branch, remote, packages, gpus, ...details } = status.provenance ?? {}
    const hasMachine = !this.#has('x_disable_machine_info')
    const hasDetails = hasMachine && !this.#has('x_disable_meta') && !this.ignores('wandb-metadata.json')
    const hasPackages = !this.#has('x_save_requirements') && !this.ignores('requirements.txt')
    const provenance = {
      ...(hasMachine && !this.#has('disable_git') && { commit, branch, remote }),
      ...(hasPackages && { packages }),
      ...(hasDetails && details),
      ...(hasDetails && !this.#has('x_disable_stats') && { gpus }),
    }
    const [host = status.host] = this.#valuesOf('host')
    return { ...status, provenance, host }
  }

  /** Null if it is withheld. */
  sample(sample: StreamSystem): StreamSystem | null {
    const switches = ['x_disable_stats', 'x_disable_machine_info', 'x_stats_keep', 'x_stats_drop'] as const
    if (switches.some((name) => this.#has(name))) return null
    const [alias] = this.#valuesOf('host')
    // The digest keeps the series of two nodes apart.
    return alias === undefined ? sample : { ...sample, host: `${alias}-${sha256(sample.host).slice(0, 6)}` }
  }

  /** Null if it is withheld. */
  text(text: StreamText): StreamText | null {
    return text.stream !== null && this.#has('console') ? null : text
  }

  #has(name: keyof typeof SWITCHES): boolean {
    return this.#all().includes(name)
  }

  #valuesOf(name: 'host' | 'ignore_globs'): string[] {
    return this.#all().flatMap((one) => (one.startsWith(`${name}=`) ? one.slice(name.length + 1) : []))
  }
}
