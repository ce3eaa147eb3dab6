/** Takes snapshots with the real code of either client, and stores them as the agent does. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { contentPath } from '../../lib/artifact/index.ts'
import { Known, storePart, type StoredPart } from '../../lib/artifact/part.ts'
import { snapshotsOf, takeSnapshot, type Snapshot } from '../../lib/artifact/snapshot.ts'
import type { PartFile } from '../../lib/record/artifact.ts'
import { scratch } from '../journal/helpers.ts'
import { python } from '../python/kit.ts'

export const CLIENTS = ['python', 'node'] as const
export type Client = typeof CLIENTS[number]

interface Options { copy?: boolean; rank?: number; sharded?: boolean; path?: string }
export interface Taken { fields: Snapshot; warnings: string[]; path: string; rank: number }

const TAKE = `import json, sys
from rankzero._media.snapshot import take_snapshot
warnings = []
print(json.dumps([take_snapshot(*json.load(sys.stdin), warnings.append), warnings]))`

export class Checkpoint {
  readonly parent: string
  readonly path: string
  readonly #client: Client

  constructor(client: Client, files: Record<string, string>, root = scratch('disk')) {
    this.#client = client
    this.parent = join(root, 'runs')
    this.path = join(root, 'ckpt')
    for (const [name, text] of Object.entries(files)) this.write(name, text)
  }

  at = (name: string): string => join(this.path, name)

  write(name: string, text: string): void {
    mkdirSync(dirname(this.at(name)), { recursive: true })
    writeFileSync(this.at(name), text)
  }

  take({ copy = true, rank = 0, sharded, path = this.path }: Options = {}): Taken {
    const instance = `abc${rank}`
    if (this.#client === 'python') {
      const input = JSON.stringify([path, this.parent, instance, rank, sharded ?? null, copy])
      const [fields, warnings] = JSON.parse(python(TAKE, input)) as [Snapshot, string[]]
      return { fields, warnings, path, rank }
    }
    const warnings: string[] = []
    const fields = takeSnapshot(path, {
      parent: this.parent, owner: { instance, rank }, sharded, copy, warn: (line) => warnings.push(line),
    })
    return { fields, warnings, path, rank }
  }

  store({ fields, path, rank }: Taken, isRemote = false): Promise<StoredPart> {
    const said = { name: 'ckpt', type: 'model', step: 1, call: 0, path, ...fields }
    return storePart({ parent: this.parent, said, rank, at: Date.now(), isRemote }, new Known(), () => {})
  }

  /** Paths in the store by name. */
  stored({ list }: StoredPart): Record<string, string> {
    const files = JSON.parse(readFileSync(contentPath(this.parent, list), 'utf8')) as PartFile[]
    return Object.fromEntries(files.map(({ path, size, sha256 }) =>
      [path, contentPath(this.parent, { size: size!, sha256: sha256! })]))
  }

  texts = (part: StoredPart): Record<string, string> => Object.fromEntries(
    Object.entries(this.stored(part)).map(([name, file]) => [name, readFileSync(file, 'utf8')]))

  copyOf = ({ fields }: Taken, index = 0): string =>
    join(snapshotsOf(this.parent), `${fields.snapshot}/${index}`)

  leftovers = (): string[] => readdirSync(snapshotsOf(this.parent)).toSorted()
}
