/** Artifacts. */
import { REMOTE_BATCH_FIELDS, storeRemoteBatch } from './assets.ts'
import type { Artifact, World } from './model.ts'
import { CODE, refuse } from './refusals.ts'
import type { Call, Route } from './route.ts'
import type { Shape } from './shapes.ts'

type Found = ReturnType<World['artifactVersion']>

const NAME_MAX = 100
const NAMED: Shape = { workspace: 'str', artifactName: 'str' }
const STATES = ['OPEN', 'CLOSED', 'ERROR']

/** Without a version the server counts on. */
function upsert({ fields, experiment, world }: Call): object {
  const name: string = fields['artifactName']
  if (name.length > NAME_MAX) refuse('the artifact name is too long')
  const { workspace } = experiment
  let artifact = world.artifact(workspace, name)
  if (!artifact) {
    artifact = { artifactId: world.newId(), workspace, name, type: fields['artifactType'], versions: [] }
    experiment.artifacts.set(name, artifact)
  }
  const previousVersion = artifact.versions.at(-1)?.version ?? null
  const version: string = fields['version'] ?? `${artifact.versions.length + 1}.0.0`
  if (artifact.versions.some((one) => one.version === version)) {
    refuse('artifact version exists', CODE.artifactVersionExists)
  }
  const artifactVersionId = world.newId()
  artifact.versions.push({ artifactVersionId, version, state: 'OPEN', fields })
  return { artifactId: artifact.artifactId, artifactVersionId, previousVersion, currentVersion: version }
}

function state({ fields, world }: Call): null {
  const { version } = world.artifactVersion(fields['artifactVersionId'])
  if (!STATES.includes(fields['state'])) refuse('artifact state invalid', CODE.artifactState)
  if (version.state !== 'OPEN') refuse('artifact version state immutable', CODE.artifactImmutable)
  version.state = fields['state']
  return null
}

const aliasesOf = ({ fields }: Found['version']): string[] => (fields['alias'] ?? []) as string[]

/** Lists are replaced as a whole, and an alias leaves the version that had it. */
function labels({ fields, world }: Call): null {
  const { artifact, version } = world.artifactVersion(fields['artifactVersionId'])
  for (const other of artifact.versions) {
    other.fields['alias'] = aliasesOf(other).filter((alias) => !fields['alias']?.includes(alias))
  }
  for (const name of ['alias', 'versionTags', 'versionMetadata']) {
    version.fields[name] = fields[name] ?? version.fields[name]
  }
  return null
}

const named = ({ fields, experiment, world }: Call): Artifact =>
  world.artifact(fields['workspace'] ?? experiment.workspace, decodeURIComponent(fields['artifactName']))
    ?? refuse('no artifact found', CODE.noArtifact)

function versionOf(call: Call): Found {
  const artifact = named(call)
  const which = call.fields['version'] ?? call.fields['versionOrAlias']
  const version = artifact.versions.find((one) => one.version === which || aliasesOf(one).includes(which))
  return version ? { artifact, version } : refuse('no artifact version found', CODE.noArtifactVersion)
}

/** The SDK reads an open version by its id, and expects a refusal when it asks by name. */
function details(call: Call): object {
  const id = call.fields['versionId']
  if (id !== undefined) return describe(call.world.artifactVersion(id))
  const found = versionOf(call)
  return found.version.state === 'CLOSED' ? describe(found) : refuse('not final', CODE.artifactNotFinal)
}

/** As in the docstring of the SDK's `API.get_artifact_details`, where `state` is null. */
const versions = (call: Call): object => ({
  versions: named(call).versions.map((one) => ({
    artifactVersionId: one.artifactVersionId, version: one.version, state: null, alias: aliasesOf(one),
    metadata: one.fields['versionMetadata'] ?? null, tags: one.fields['versionTags'] ?? [],
  })),
})

const files = (call: Call): object => ({
  files: call.world.filesOf(versionOf(call).version.artifactVersionId)
    .map(({ assetId, fileName, size, link, type, metadata, artifactVersionId }) =>
      ({ assetId, fileName, fileSize: size, link, type, metadata, artifactVersionId })),
})

function describe({ artifact, version }: Found): object {
  const { fields } = version
  return {
    artifactVersion: version.version, artifactVersionId: version.artifactVersionId, state: version.state,
    metadata: fields['versionMetadata'] ?? null, alias: fields['alias'] ?? [],
    tags: fields['versionTags'] ?? [], sizeInBytes: 0, experimentKey: fields['experimentKey'],
    artifact: {
      artifactId: artifact.artifactId, artifactName: artifact.name, artifactType: artifact.type,
      workspaceName: artifact.workspace, tags: [],
    },
  }
}

export const ARTIFACT_ROUTES = (
  post: (path: string, fields: Shape, run: Route['run']) => Route,
  get: (path: string, fields: Shape, run: Route['run']) => Route,
): Route[] => [
  post('artifacts/upsert', {
    artifactName: 'str', artifactType: 'str', experimentKey: 'str', version: 'str?', alias: 'list?',
    versionTags: 'list?', versionMetadata: 'str?', description: 'str?', isPublic: 'bool?',
  }, upsert),
  post('artifacts/state', { artifactVersionId: 'str', experimentKey: 'str', state: 'str' }, state),
  {
    ...post('', REMOTE_BATCH_FIELDS, storeRemoteBatch),
    path: 'clientlib/rest/v2/write/artifact/assets/remote/batch',
  },
  {
    ...get('artifacts/version', {
      artifactId: 'str?', versionId: 'str?', experimentKey: 'str?', consumerExperimentKey: 'str?',
      workspace: 'str?', artifactName: 'str?', versionOrAlias: 'str?',
    }, details),
    path: 'api/rest/v2/artifacts/version',
  },
  post('artifacts/version/labels', {
    artifactVersionId: 'str', alias: 'list?', versionTags: 'list?', versionMetadata: 'str?',
  }, labels),
  { ...get('', NAMED, versions), path: 'api/rest/v2/artifacts/get' },
  { ...get('', { ...NAMED, version: 'str' }, files), path: 'api/rest/v2/artifacts/version/files' },
]
