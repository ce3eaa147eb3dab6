/**
 * Serializes a graph of objects, with its cycles, shared references and insertion orders. Pure.
 *
 * The encoder throws on any value that it could not give back as it was, so no field is dropped silently.
 * Layout: the length of a JSON document (u32), the document, then the contents of the typed arrays. JSON is
 * used because a process that has just started parses it much faster than it runs a decoder in JavaScript.
 * Neither direction recurses: a linked list may be arbitrarily long.
 */

/** What the encoder and the decoder must agree on. */
export interface Schema {
  /** The prototypes that objects may have, besides those of plain objects. */
  prototypes: readonly object[]
  /** Objects that the decoder does not create: it assigns the stored fields to the one at the same index. */
  anchors: readonly object[]
}

/** A JSON primitive, or the index of a constant or object. */
type Cell = string | number | boolean | null | [number]
/** A kind, then the contents. A kind of 0 or more is the index of a layout. */
type Node = [kind: number, ...cells: Cell[]]
type Layout = [prototype: number, keys: string[]]
type Document = [root: Cell, layouts: Layout[], nodes: Node[]]

/** The primitives that JSON lacks. */
const CONSTANTS = [undefined, NaN, Infinity, -Infinity, -0]
const [ARRAY, MAP, SET, REGEXP, FIRST_VIEW] = [-1, -2, -3, -4, -5] as const
const VIEWS = [Float64Array, Int32Array, Uint8Array, Buffer] as const
const PLAIN = [Object.prototype, null]
const LENGTH_BYTES = 4

/**
 * @param root The value to store.
 * @param schema The allowed classes and the anchors.
 * @param substitutes Fields to store in place of an object's own.
 * @throws TypeError for functions, symbols, bigints, unknown classes, sparse arrays and hidden properties.
 */
export function encodeGraph(
  root: unknown,
  schema: Schema,
  substitutes: ReadonlyMap<object, object> = new Map(),
): Uint8Array {
  return new Encoder(schema, substitutes).encode(root)
}

class Encoder {
  private readonly prototypes: readonly (object | null)[]
  private readonly substitutes: ReadonlyMap<object, object>
  /** Also the queue: iterating a Map visits the entries that are added meanwhile. */
  private readonly ids = new Map<object, number>()
  private readonly layoutIds = new Map<string, number>()
  private readonly layouts: Layout[] = []
  private readonly views: Uint8Array[] = []

  constructor({ prototypes, anchors }: Schema, substitutes: ReadonlyMap<object, object>) {
    this.prototypes = [...PLAIN, ...prototypes]
    this.substitutes = substitutes
    for (const anchor of anchors) this.cell(anchor, 'an anchor')
  }

  encode(root: unknown): Uint8Array {
    const document: Document = [this.cell(root, 'the root'), this.layouts, []]
    for (const object of this.ids.keys()) document[2].push(this.node(object))
    const text = Buffer.from(JSON.stringify(document))
    const length = Buffer.alloc(LENGTH_BYTES)
    length.writeUInt32LE(text.length)
    return Buffer.concat([length, text, ...this.views])
  }

  private cell(value: unknown, where: string): Cell {
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
    if (typeof value === 'number' && Number.isFinite(value) && !Object.is(value, -0)) return value
    if (typeof value === 'object') {
      if (!this.ids.has(value)) this.ids.set(value, CONSTANTS.length + this.ids.size)
      return [this.ids.get(value)!]
    }
    const constant = CONSTANTS.findIndex((each) => Object.is(each, value))
    if (constant < 0) throw new TypeError(`cannot store a ${typeof value} in ${where}`)
    return [constant]
  }

  private node(object: object): Node {
    const prototype = Object.getPrototypeOf(object) as object | null
    if (this.prototypes.includes(prototype)) return this.record(object, this.prototypes.indexOf(prototype))
    if (prototype === Array.prototype) {
      const array = object as unknown[]
      if (Object.keys(array).length !== array.length) throw new TypeError('cannot store a sparse array')
      return this.list(ARRAY, array)
    }
    const view = VIEWS.findIndex((each) => each.prototype === prototype)
    if (view >= 0) {
      const { buffer, byteOffset, byteLength } = object as ArrayBufferView
      this.views.push(new Uint8Array(buffer, byteOffset, byteLength))
      return [FIRST_VIEW - view, byteLength]
    }
    if (Object.keys(object).length === 0) {
      if (prototype === Map.prototype) return this.list(MAP, [...(object as Map<unknown, unknown>)].flat())
      if (prototype === Set.prototype) return this.list(SET, object as Set<unknown>)
      if (object instanceof RegExp && object.lastIndex === 0) return [REGEXP, object.source, object.flags]
    }
    throw new TypeError(`cannot store an instance of ${object.constructor.name}`)
  }

  private list(kind: number, values: Iterable<unknown>): Node {
    const node: Node = [kind]
    for (const value of values) node.push(this.cell(value, 'a collection'))
    return node
  }

  private record(object: object, prototype: number): Node {
    const fields = (this.substitutes.get(object) ?? object) as Record<string, unknown>
    const keys = Object.keys(fields)
    if (Reflect.ownKeys(fields).length !== keys.length) throw new TypeError('cannot store a hidden property')
    const name = JSON.stringify([prototype, keys])
    if (!this.layoutIds.has(name)) this.layoutIds.set(name, this.layouts.push([prototype, keys]) - 1)
    const node: Node = [this.layoutIds.get(name)!]
    for (const key of keys) node.push(this.cell(fields[key], key))
    return node
  }
}

/**
 * Returns the root. Typed arrays are copied, so the result does not keep `bytes` alive.
 *
 * @param bytes The output of `encodeGraph`. Verify a checksum first: a changed value cannot be noticed here.
 * @param schema The same classes, and the objects that receive the fields of the anchors.
 * @throws Error if the bytes are malformed. Time and memory are linear in their length in any case.
 */
export function decodeGraph(bytes: Uint8Array, { prototypes, anchors }: Schema): unknown {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  let offset = LENGTH_BYTES + buffer.readUInt32LE(0)
  const [root, layouts, nodes] = JSON.parse(buffer.toString('utf8', LENGTH_BYTES, offset)) as Document
  const factories = layouts.map((layout) => factoryOf(layout, [...PLAIN, ...prototypes]))
  const nextBytes = (length: number): ArrayBuffer => {
    if (!(length >= 0 && offset + length <= bytes.length)) throw new Error('a typed array is truncated')
    return new Uint8Array(bytes.subarray(offset, (offset += length))).buffer
  }
  const objects: unknown[] = [...CONSTANTS, ...anchors]
  for (let i = anchors.length; i < nodes.length; i++) {
    const node = nodes[i]!
    objects.push(node[0] >= 0 ? factories[node[0]]!() : builtIn(node, nextBytes))
  }
  if (offset !== bytes.length) throw new Error('the length does not match the contents')
  const valueOf = (cell: Cell | undefined): unknown => {
    if (typeof cell !== 'object' || cell === null) return cell
    if (!(cell[0] >= 0 && cell[0] < objects.length)) throw new Error('a reference is out of range')
    return objects[cell[0]]
  }
  for (let i = 0; i < nodes.length; i++) fill(objects[CONSTANTS.length + i], nodes[i]!, layouts, valueOf)
  return valueOf(root)
}

function factoryOf([index, keys]: Layout, prototypes: readonly (object | null)[]): () => object {
  const prototype = prototypes[index]
  if (prototype === undefined) throw new Error('a class is unknown')
  if (prototype !== Object.prototype) return () => Object.create(prototype) as object
  // V8 turns an object into a slow dictionary when many fields are added one by one, but not a copy of a
  // parsed one. A key named __proto__ also stays an ordinary field this way.
  const template = JSON.parse(`{${keys.map((key) => `${JSON.stringify(key)}:null`).join()}}`) as object
  return () => ({ ...template })
}

function builtIn([kind, first, second]: Node, nextBytes: (length: number) => ArrayBuffer): object {
  if (kind === ARRAY) return []
  if (kind === MAP) return new Map()
  if (kind === SET) return new Set()
  if (kind === REGEXP) return new RegExp(first as string, second as string)
  const View = VIEWS[FIRST_VIEW - kind]
  if (View === undefined) throw new Error('a kind of object is unknown')
  const contents = nextBytes(first as number)
  return View === Buffer ? Buffer.from(contents) : new (View as Uint8ArrayConstructor)(contents)
}

function fill(
  object: unknown,
  node: Node,
  layouts: readonly Layout[],
  valueOf: (cell: Cell | undefined) => unknown,
): void {
  const kind = node[0]
  if (kind >= 0) {
    const [keys, fields] = [layouts[kind]![1], object as Record<string, unknown>]
    if (keys.length !== node.length - 1) throw new Error('an object has the wrong number of fields')
    for (let i = 0; i < keys.length; i++) fields[keys[i]!] = valueOf(node[i + 1])
  } else if (kind === ARRAY) {
    for (let i = 1; i < node.length; i++) (object as unknown[]).push(valueOf(node[i]))
  } else if (kind === SET) {
    for (let i = 1; i < node.length; i++) (object as Set<unknown>).add(valueOf(node[i]))
  } else if (kind === MAP) {
    const map = object as Map<unknown, unknown>
    for (let i = 1; i < node.length; i += 2) map.set(valueOf(node[i]), valueOf(node[i + 1]))
  }
}
