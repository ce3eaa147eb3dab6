/**
 * What made the run, of all ranks as one: the facts of most, and who has others. Pure.
 *
 * In: what agents tell of instances of their nodes. Out: a view. Equal facts are kept once, whatever the
 * number of ranks; the newest life of a rank speaks for it.
 */
import type { MadeBy, Provenance as Shown } from '../../record/provenance.ts'
import type { Member } from '../model.ts'
import { Params } from './params.ts'

type Packages = Readonly<Record<string, string>>

export class Provenance {
  readonly facts = new Params()
  private readonly memberOf: (instance: string) => Member | undefined

  constructor(memberOf: (instance: string) => Member | undefined) {
    this.memberOf = memberOf
  }

  /** `told`: of a record, whatever it is. */
  take(told: unknown): void {
    for (const one of Array.isArray(told) ? told as unknown[] : []) {
      const { of, facts } = (one ?? {}) as { of?: unknown; facts?: unknown }
      for (const instance of Array.isArray(of) ? of : []) {
        const member = this.memberOf(String(instance))
        if (member !== undefined) this.facts.set(member, facts)
      }
    }
  }

  /** Null: nobody has told anything. `launch`: what a supervisor was given to start, if there was one. */
  view(launch: unknown): Shown | null {
    const all = this.facts.view()
    if (all.length === 0) return null
    const shown: Record<string, unknown> = {}
    const differs: NonNullable<Shown['differs']> = []
    const directory = all.find(({ key }) => key === 'directory')?.value
    for (const { key, value, divergence = [] } of all) {
      shown[key] = value
      for (const { ranks, value: other } of divergence.slice(1)) {
        if (key === 'command' && relativeForm(value, directory) === relativeForm(other, directory)) continue
        const isList = key === 'packages' || key === 'variables'
        const theirs = isList ? otherPackages(value as Packages, other as Packages) : other
        differs.push({ fact: key as keyof MadeBy, ranks, value: theirs })
      }
    }
    // A rank may be gone before anybody asks how it was started.
    if (typeof launch === 'string') {
      const command = this.lacksNewestCommand() ? launch : shown['command'] ?? launch
      shown['command'] = command
      if (command !== launch) shown['launch'] = launch
    }
    return { ...shown, ...differs.length === 0 ? {} : { differs } }
  }

  /** The ranks' command, if there is one, is then that of an earlier launch. */
  private lacksNewestCommand(): boolean {
    const all = [...this.facts.byLaunch()].filter(([{ kind }]) => kind !== 'pool')
    return all.sort(([a], [b]) => a.started - b.started).at(-1)?.[1].has('command') === false
  }
}

/**
 * A command without the program's folder, and with paths relative to `directory`. Lightning starts its other
 * ranks with absolute paths. Another interpreter still shows as another version or other packages.
 */
function relativeForm(command: unknown, directory: unknown): string {
  const text = String(command).replace(/^\S*\//, '').replaceAll(' ./', ' ')
  return typeof directory === 'string' ? text.replaceAll(` ${directory}/`, ' ') : text
}

/** Those of `theirs` that `usual` has not so; null: it is not there. */
function otherPackages(usual: Packages, theirs: Packages): Record<string, string | null> {
  const names = [...new Set([...Object.keys(usual), ...Object.keys(theirs)])].sort()
  return Object.fromEntries(names.filter((name) => usual[name] !== theirs[name])
    .map((name) => [name, theirs[name] ?? null]))
}
