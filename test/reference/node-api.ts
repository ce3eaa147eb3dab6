/** Generates docs/reference/node-api.md from the declarations and JSDoc of the entry points. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseSync } from 'rolldown/utils'

/** The parts of an ESTree node that are read here. */
interface Syntax {
  type: string
  start: number
  end: number
  name?: string
  kind?: string
  computed?: boolean
  optional?: boolean
  id?: Syntax
  key?: Syntax
  left?: Syntax
  argument?: Syntax
  init?: Syntax
  value?: Syntax
  body?: Syntax & { body: Syntax[] }
  declaration?: Syntax | null
  declarations?: Syntax[]
  params?: Syntax[]
  members?: Syntax[]
  types?: Syntax[]
  typeAnnotation?: Syntax | null
  source?: { value: string } | null
  specifiers?: { local: { name: string } }[]
}

/** An export, or a member of one. */
export interface Entry {
  name: string
  doc: string
  /** The source text of a function or type without its body; for a field, its type. */
  signature: string
  /** What needs an `@param`, with inline options as `options.step`. Null if the entry is not callable. */
  params: string[] | null
  members: Entry[]
}

const LIB = join(import.meta.dirname, '../../lib')

/** Follows re-exports to the declarations. With `only`, other names are not followed. */
export function exportsOf(path: string, only?: string): Entry[] {
  const text = readFileSync(path, 'utf8')
  const statements = parseSync(path, text).program.body as unknown as Syntax[]
  if (only === undefined && statements.some(({ type }) => /^Export(All|Default)/.test(type))) {
    throw new Error(`${path} must use named exports, so that each one is documented`)
  }
  const wanted = (name: string): boolean => only === undefined || name === only
  return statements
    .filter(({ type }) => type === 'ExportNamedDeclaration')
    .flatMap(({ declaration, specifiers = [], source, start }) => {
      if (declaration) {
        const node = declaration.declarations?.[0] ?? declaration
        return wanted(node.id!.name!) ? [declared(text, node, start)] : []
      }
      const names = specifiers.map(({ local }) => local.name).filter(wanted)
      return names.flatMap((name) => {
        const found = source ? exportsOf(join(dirname(path), source.value), name) : []
        if (found.length === 0) throw new Error(`cannot find the declaration of ${name} from ${path}`)
        // The first overload of a function is the documented one.
        return found.slice(0, 1)
      })
    })
}

function declared(text: string, node: Syntax, start: number): Entry {
  const name = node.id!.name!
  const entry = { name, doc: docBefore(text, start), signature: '', params: null, members: [] }
  const callable = node.init ?? node
  if (callable.params) {
    const alias = node.id!.typeAnnotation
    if (alias) return { ...entry, signature: name + slice(text, alias), params: [] }
    return { ...entry, signature: name + parameterText(text, callable), params: paramsOf(callable) }
  }
  const type = node.typeAnnotation
  const members = node.body?.body ?? type?.types?.flatMap((part) => part.members ?? []) ?? []
  // Derived types name internal ones, so their JSDoc describes them instead.
  const isDerived = !type || /Omit<|InNumbers<|keyof /.test(slice(text, type))
  if (!isDerived) return { ...entry, signature: `type ${name} = ${slice(text, type)}` }
  const all = members.filter(isPublic).map((member) => memberOf(text, member))
  return { ...entry, members: all.filter(({ doc }) => !doc.startsWith('@internal')) }
}

const isPublic = ({ key, kind }: Syntax): boolean =>
  key !== undefined && key.type !== 'PrivateIdentifier' && kind !== 'constructor'

function memberOf(text: string, member: Syntax): Entry {
  const name = member.computed ? `[${slice(text, member.key!)}]` : member.key!.name!
  const entry = { name, doc: docBefore(text, member.start), params: null, members: [] }
  const callable = member.value ?? member
  if (member.kind === 'method') {
    return { ...entry, signature: name + parameterText(text, callable), params: paramsOf(callable) }
  }
  const type = member.kind === 'get' ? parameterText(text, callable) : slice(text, member.typeAnnotation!)
  return { ...entry, name: name + (member.optional ? '?' : ''), signature: type.replace(/^(\(\))?: /, '') }
}

const slice = (text: string, { start, end }: Syntax): string => text.slice(start, end)

/** The parameter list and return type, on one line. */
function parameterText(text: string, { start, end, body }: Syntax): string {
  const source = text.slice(text.indexOf('(', start), body?.start ?? end)
  return source
    .replace(/\s+/g, ' ')
    .replace('( ', '(')
    .replace(', )', ')')
    .replace(/\{[^{}:]*\}(?=: )/, 'options')
    .replace(/ (=> )?$/, '')
}

function paramsOf({ params = [] }: Syntax): string[] {
  return params.flatMap((param) => {
    const { name = 'options', typeAnnotation } = param.left ?? param.argument ?? param
    const type = typeAnnotation?.typeAnnotation
    const fields = (type?.types ?? [type]).flatMap((part) => part?.members ?? [])
    return fields.length === 0 ? [name] : fields.map(({ key }) => `${name}.${key!.name}`)
  })
}

/** The JSDoc that ends just before `start`, with one line for the description and one for each tag. */
function docBefore(text: string, start: number): string {
  const before = text.slice(0, start).trimEnd()
  if (!before.endsWith('*/')) return ''
  const comment = before.slice(before.lastIndexOf('/**') + 3, -2)
  return comment
    .replace(/\s*\n\s*\*?\s*/g, ' ')
    .trim()
    .replaceAll(' @', '\n@')
}

function markdownOf(doc: string): string {
  return doc
    .replace(/docs\/reference\/([\w-]+\.md)/g, '[$1]($1)')
    .replace(/docs\/(guide\/[\w-]+\.md)/g, '[the guide](../$1)')
    .replace(/docs\/(contributing\/([\w-]+\.md))/g, '[$2](../$1)')
    .replace('\n@', '\n\n@')
    .replace(/^@param (\S+)/gm, '- `$1`:')
    .replace(/^@returns/gm, '- **Returns:**')
    .replace(/^@throws RankzeroError/gm, '- **Throws:**')
}

/** Methods that are only named, with the sentence that describes them all. */
const NAMED_ONLY: Record<string, [names: string[], text: string]> = {
  RemoteArtifacts: [['list', 'find', 'get'], 'As in `Artifacts`, but returning promises:'],
  Canvas: [['getContext'], 'It is read with'],
  Tensor: [['dataSync', 'arraySync'], 'It is read with'],
}

/** Types whose fields another page describes, with its section. */
const FIELDS_ELSEWHERE: Record<string, string> = {
  Finding: 'diagnosis.md#where-findings-appear',
  Goodput: 'diagnosis.md#goodput',
  XColumns: '../guide/axes.md#read-the-x-values',
  LoggedPoint: 'rows.md#point-fields',
  RowsOptions: '#runreaderrows',
}

/** An argument whose type has a section links to it, in place of a summary of that section. */
function withLinks(doc: string, signature: string): string {
  return doc.replace(/^@param (\w+) [^.\n]*\.$/gm, (line, name: string) => {
    const type = new RegExp(`\\b${name}\\??: (\\w+Options)(?= =|[,)])`).exec(signature)?.[1]
    const isListed = type !== undefined && EXPORTED.has(type)
    return isListed ? `@param ${name} [\`${type}\`](#${type.toLowerCase()})` : line
  })
}

function blocksOf({ name, doc, signature, members }: Entry, owner = ''): string[] {
  const elsewhere = FIELDS_ELSEWHERE[name]
  if (elsewhere !== undefined)
    return [`### \`${name}\``, `${markdownOf(doc)} See [its fields](${elsewhere}).`]
  // The heading has the name of an alias already.
  if (signature.startsWith('type ')) {
    const type = signature.replace(/\s+/g, ' ').replace(/^type \w+ = (\| )?/, '')
    return [`### \`${name}\``, `\`${type}\`: ${markdownOf(doc)}`]
  }
  const [named, lead] = NAMED_ONLY[name] ?? [[], '']
  const methods = members.filter((member) => member.params !== null && !named.includes(member.name))
  const fields = members.filter(({ params }) => params === null)
  // An inline type has the JSDoc of its own fields.
  const typeOf = (text: string): string =>
    text
      .replace(/\/\*\*.*?\*\//g, '')
      .replace(/(?<=\w)\s*\n\s*(?=\w)/g, '; ')
      .replace(/\s+/g, ' ')
      .replace(/ \| undefined$/, '')
  const list = fields.map(
    (field) => `- \`${field.name}: ${typeOf(field.signature)}\`: ${markdownOf(field.doc)}`,
  )
  const separator = name.startsWith('[') ? '' : '.'
  return [
    owner === '' ? `### \`${name}\`` : `#### \`${owner}${separator}${name}\``,
    ...(signature === '' ? [] : [`\`\`\`ts\n${signature}\n\`\`\``]),
    markdownOf(withLinks(doc, signature)),
    ...(fields.length === 0 ? [] : [list.join('\n')]),
    ...(named.length === 0 ? [] : [`${lead} ${named.map((one) => `\`${one}()\``).join(', ')}.`]),
    ...methods.flatMap((method) => blocksOf(method, name)),
  ]
}

export const ENTRY_POINTS = [
  {
    module: 'rankzero',
    path: join(LIB, 'index.ts'),
    first: ['init', 'InitOptions', 'Run', 'log', 'LogOptions', 'Values', 'end', 'currentRun'],
    example: `import { init } from 'rankzero'

const run = init({ project: 'digits', config: { lr: 0.01 } })
run.log({ loss: 0.25 }, { step: 0 })
await run.end()`,
  },
  {
    module: 'rankzero/read',
    path: join(LIB, 'read.ts'),
    first: ['read', 'runs', 'RunReader', 'Selection', 'artifacts', 'Artifacts', 'RemoteArtifacts'],
    example: `import { read } from 'rankzero/read'

for (const { step, value } of read('latest').rows('loss')) console.log(step, value)`,
  },
  {
    module: 'rankzero/launch',
    path: join(LIB, 'launch.ts'),
    first: ['openSession', 'SessionOptions', 'Session'],
    example: "import { openSession } from 'rankzero/launch'",
  },
]

const EXPORTED = new Set(ENTRY_POINTS.flatMap(({ path }) => exportsOf(path).map(({ name }) => name)))

export function nodeApiPage(): string {
  const shown = new Set<string>()
  const sections = ENTRY_POINTS.flatMap(({ module, path, first, example }) => {
    const order = ({ name }: Entry): number => (first.includes(name) ? first.indexOf(name) : first.length)
    const entries = exportsOf(path).sort((a, b) => order(a) - order(b) || a.name.localeCompare(b.name, 'en'))
    const blocks = entries.flatMap((entry) => (shown.has(entry.name) ? [] : blocksOf(entry)))
    for (const { name } of entries) shown.add(name)
    return [`## \`${module}\``, `\`\`\`js\n${example}\n\`\`\``, ...blocks]
  })
  const intro =
    'Generated from the JSDoc in `lib/`. Use `rankzero` to log from a training process,\n' +
    '`rankzero/read` to read runs and artifacts, and `rankzero/launch` in a launcher.\n' +
    'See also the [guide](node.md), the [settings](settings.md) and the [error codes](errors.md).'
  return `${['# Node API', intro, ...sections].join('\n\n')}\n`
}
