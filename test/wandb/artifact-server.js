/** The part of the fake server that wandb-core saves artifacts to. README.md lists what it assumes. */

export class FakeArtifacts {
  /** @type {Record<string, any>[]} The input of `CreateArtifact`, with `id`, `state` and `files`. */
  all = []

  /** What a user would see of each version, in the order of their numbers. */
  get committed() {
    return this.all
      .filter(({ state }) => state === 'COMMITTED')
      .map(({ files, ...one }) => {
        const { contents } = JSON.parse(String(files.get('wandb_manifest.json')))
        return {
          name: one.artifactCollectionName,
          type: one.artifactTypeName,
          run: one.runName,
          description: one.description ?? null,
          metadata: JSON.parse(one.metadata ?? '{}'),
          aliases: one.aliases.map(({ alias }) => alias).toSorted(),
          tags: (one.tags ?? []).map(({ tagName }) => tagName),
          entries: Object.entries(contents).map(([path, { digest, ref }]) => ({
            path,
            digest,
            ref,
            size: files.get(path)?.length,
          })),
        }
      })
  }

  store(id, name, data) {
    this.all[Number(id)].files.set(name, data)
  }

  /** Null for an operation that is not about artifacts. */
  graphql(operation, given, url) {
    // Older clients have no `input`.
    const variables = given.input ?? given
    const fileOf = (id, name) => ({
      id: name,
      name,
      displayName: name,
      uploadUrl: `${url}/artifact/${id}/${encodeURIComponent(name)}`,
      uploadHeaders: [],
      artifact: { id },
    })
    switch (operation) {
      case 'InputFields':
        return { TypeInfo: { inputFields: [{ name: 'tags' }] } }
      case 'ArtifactType':
        return { project: { artifact: null } }
      case 'CreateArtifact':
        return { createArtifact: { artifact: this.#create(variables) } }
      case 'CreateArtifactManifest': {
        const { artifactID, name } = variables
        return { createArtifactManifest: { artifactManifest: { id: name, file: fileOf(artifactID, name) } } }
      }
      case 'CreateArtifactFiles': {
        const edges = variables.artifactFiles.map((one) => ({ node: fileOf(one.artifactID, one.name) }))
        return { createArtifactFiles: { files: { edges } } }
      }
      case 'CommitArtifact': {
        const artifact = this.all[Number(variables.artifactID)]
        artifact.state = 'COMMITTED'
        this.#alias(artifact, artifact.aliases)
        return { commitArtifact: { artifact: { id: artifact.id, digest: artifact.digest } } }
      }
      default:
        return null
    }
  }

  #create(input) {
    const last = this.all.findLast((one) => one.artifactCollectionName === input.artifactCollectionName)
    const isKnown = last?.digest === input.digest
    if (!isKnown) this.all.push({ ...input, id: `${this.all.length}`, state: 'PENDING', files: new Map() })
    const artifact = isKnown ? last : this.all.at(-1)
    if (artifact.state === 'COMMITTED') this.#alias(artifact, [...artifact.aliases, ...input.aliases])
    return { id: artifact.id, state: artifact.state, artifactSequence: { latestArtifact: null } }
  }

  #alias(artifact, aliases) {
    const byName = new Map(aliases.map((one) => [one.alias, one]))
    const same = this.all.filter((one) => one.artifactCollectionName === artifact.artifactCollectionName)
    for (const one of same) one.aliases = one.aliases.filter(({ alias }) => !byName.has(alias))
    artifact.aliases = [...byName.values()]
  }
}
