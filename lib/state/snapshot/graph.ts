/**
 * Serializes a graph of objects, with its cycles, shared references and insertion orders. Pure.
 *
 * The encoder throws on any value that it could not give back as it was, so no field is dropped silently.
 * Layout: the length of a JSON header (u32), the header, then the doubles, the nodes (cells.ts), and the
 * contents of the typed arrays. Neither direction recurses: a linked list may be arbitrarily long.
 */
import {
  DOUBLE,
  INTEGER,
  NODE_HEAD,
  OBJECT,
  packCells,
  STRING,
  TAG_BITS,
  TAG_MASK,
  unpackCells,
} from './cells.ts'

/** What the encoder and the decoder must agree on. */
export interface Schema {
  /** The prototypes that objects may have, besides those of plain objects. */
  prototypes: readonly object[]
  /** Objects that the decoder does not create: it assigns the stored fields to the one at the same index. */
  anchors: readonly object[]
}

type Layout = [prototype: number, keys: string[]]
type Header = [
  root: number,
  layouts: Layout[],
  strings: string[],
  doubles: number,
  cells: number,
  bytes: number,
]

/** They precede the objects in the list of objects. */
const CONSTANTS = [null, undefined, false, true]
/** Kinds of nodes. One of 0 or more is the index of a layout. */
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
  /** The last layout with each first key, which spares building the name of most. */
  private readonly likelyLayouts = new Map<string | undefined, number>()
  private readonly layouts: Layout[] = []
  private readonly strings = new Map<string, number>()
  private readonly doubles: number[] = []
  private readonly views: ArrayBufferView[] = []
  private cells = new Int32Array(1024)
  private used = 0

  constructor({ prototypes, anchors }: Schema, substitutes: ReadonlyMap<object, object>) {
    this.prototypes = [...PLAIN, ...prototypes]
    this.substitutes = substitutes
    for (const anchor of anchors) this.cell(anchor, 'an anchor')
  }

  encode(root: unknown): Uint8Array {
    const first = this.cell(root, 'the root')
    for (const object of this.ids.keys()) this.node(object)
    const { layouts, strings, doubles, used } = this
    const nodes = packCells(this.cells.subarray(0, used))
    const header: Header = [first, layouts, [...strings.keys()], doubles.length, used, nodes.length]
    const text = Buffer.from(JSON.stringify(header))
    const parts = [Float64Array.from(doubles), nodes, ...this.views]
    let at = LENGTH_BYTES + text.length
    const bytes = Buffer.alloc(parts.reduce((sum, { byteLength }) => sum + byteLength, at))
    bytes.writeUInt32LE(text.length)
    bytes.set(text, LENGTH_BYTES)
    for (const { buffer, byteOffset, byteLength } of parts) {
      bytes.set(new Uint8Array(buffer, byteOffset, byteLength), at)
      at += byteLength
    }
    return bytes
  }

  private cell(value: unknown, where: string): number {
    if (typeof value === 'number') {
      const isSmall = Object.is((value << TAG_BITS) >> TAG_BITS, value)
      return isSmall ? (value << TAG_BITS) | INTEGER : ((this.doubles.push(value) - 1) << TAG_BITS) | DOUBLE
    }
    if (typeof value === 'string') return (idIn(this.strings, value) << TAG_BITS) | STRING
    const isObject = typeof value === 'object' && value !== null
    const id = isObject ? CONSTANTS.length + idIn(this.ids, value) : CONSTANTS.indexOf(value as null)
    if (id < 0) throw new TypeError(`cannot store a ${typeof value} in ${where}`)
    return (id << TAG_BITS) | OBJECT
  }

  private begin(kind: number, length: number): void {
    if (this.used + NODE_HEAD + length > this.cells.length) {
      const larger = new Int32Array(2 * (this.used + NODE_HEAD + length))
      larger.set(this.cells)
      this.cells = larger
    }
    this.cells[this.used++] = kind
    this.cells[this.used++] = length
  }

  private node(object: object): void {
    const prototype = Object.getPrototypeOf(object) as object | null
    if (this.prototypes.includes(prototype)) return this.record(object, this.prototypes.indexOf(prototype))
    if (prototype === Array.prototype) return this.list(ARRAY, object as unknown[])
    const view = VIEWS.findIndex((each) => each.prototype === prototype)
    if (view >= 0) {
      this.views.push(object as ArrayBufferView)
      return this.list(FIRST_VIEW - view, [(object as Uint8Array).length])
    }
    if (Object.keys(object).length === 0) {
      if (prototype === Set.prototype) return this.list(SET, [...(object as Set<unknown>)])
      if (prototype === Map.prototype) {
        const map = object as Map<unknown, unknown>
        return this.list(MAP, [...map.keys()].concat([...map.values()]))
      }
      const isPattern = object instanceof RegExp && object.lastIndex === 0
      if (isPattern) return this.list(REGEXP, [object.source, object.flags])
    }
    throw new TypeError(`cannot store an instance of ${object.constructor.name}`)
  }

  private list(kind: number, values: readonly unknown[]): void {
    this.begin(kind, values.length)
    for (let i = 0; i < values.length; i++) {
      if (values[i] === undefined && !(i in values)) throw new TypeError('cannot store a sparse array')
      this.cells[this.used++] = this.cell(values[i], 'a collection')
    }
  }

  private record(object: object, prototype: number): void {
    const fields = (this.substitutes.get(object) ?? object) as Record<string, unknown>
    const keys = Object.keys(fields)
    if (Reflect.ownKeys(fields).length !== keys.length) throw new TypeError('cannot store a hidden property')
    this.begin(this.layoutOf(prototype, keys), keys.length)
    for (let i = 0; i < keys.length; i++) this.cells[this.used++] = this.cell(fields[keys[i]!], keys[i]!)
  }

  private layoutOf(prototype: number, keys: string[]): number {
    const likely = this.likelyLayouts.get(keys[0]) ?? -1
    const known = this.layouts[likely]
    const isSame = known?.[0] === prototype && known[1].length === keys.length
    if (isSame && known[1].every((key, i) => key === keys[i])) return likely
    const id = idIn(this.layoutIds, JSON.stringify([prototype, keys]))
    this.layouts[id] = [prototype, keys]
    this.likelyLayouts.set(keys[0], id)
    return id
  }
}

function idIn<Key>(ids: Map<Key, number>, key: Key): number {
  return ids.get(key) ?? ids.set(key, ids.size).size - 1
}

/**
 * Returns the root.
 *
 * @param bytes The output of `encodeGraph`. Verify a checksum first: a changed value cannot be noticed here.
 * @param schema The same classes, and the objects that receive the fields of the anchors.
 * @throws Error if the bytes are malformed. Time and memory are linear in their length in any case.
 */
export function decodeGraph(bytes: Uint8Array, { prototypes, anchors }: Schema): unknown {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const end = LENGTH_BYTES + buffer.readUInt32LE(0)
  const [root, layouts, strings, ...counts] = JSON.parse(buffer.toString('utf8', LENGTH_BYTES, end)) as Header
  const arrays = new TypedArrays(bytes.subarray(end))
  const doubles = arrays.next(Float64Array, counts[0])
  const cells = unpackCells(arrays.take(counts[2]), counts[1])
  const factories = layouts.map((layout) => factoryOf(layout, [...PLAIN, ...prototypes]))
  const objects: unknown[] = [...CONSTANTS]
  const lists = [objects, strings, doubles]
  const valueOf = (cell: number): unknown => {
    const tag = cell & TAG_MASK
    const index = cell >> TAG_BITS
    if (tag === INTEGER) return index
    if (index < 0 || index >= lists[tag]!.length) throw new Error('a reference is out of range')
    return tag === OBJECT ? objects[index] : tag === STRING ? strings[index] : doubles[index]
  }
  for (let at = 0; at < cells.length; at += NODE_HEAD + cells[at + 1]!) {
    const kind = cells[at]!
    const anchor = anchors[objects.length - CONSTANTS.length]
    objects.push(anchor ?? (kind >= 0 ? factories[kind]!() : builtIn(cells, at, valueOf, arrays)))
  }
  if (!arrays.isAtEnd) throw new Error('the length does not match the contents')
  for (let at = 0, id = CONSTANTS.length; at < cells.length; at += NODE_HEAD + cells[at + 1]!) {
    fill(objects[id++], cells, at, layouts, valueOf)
  }
  return valueOf(root)
}

type ViewClass<View> = (new (length: number) => View) & { BYTES_PER_ELEMENT: number }

class TypedArrays {
  private readonly bytes: Uint8Array
  private offset = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.offset === this.bytes.length
  }

  /** The next bytes, without copying them. */
  take(length: number): Uint8Array {
    const isValid = Number.isInteger(length) && length >= 0 && this.offset + length <= this.bytes.length
    if (!isValid) throw new Error('an array is truncated')
    return this.bytes.subarray(this.offset, (this.offset += length))
  }

  next<View extends ArrayBufferView>(View: ViewClass<View>, length: number): View {
    const bytes = this.take(length * View.BYTES_PER_ELEMENT)
    const view = new View(length)
    new Uint8Array(view.buffer).set(bytes)
    return view
  }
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

type ValueOf = (cell: number) => unknown

function builtIn(cells: Int32Array, at: number, valueOf: ValueOf, arrays: TypedArrays): object {
  const kind = cells[at]!
  if (kind === ARRAY) return []
  if (kind === MAP) return new Map()
  if (kind === SET) return new Set()
  const first = valueOf(cells[at + NODE_HEAD]!)
  if (kind === REGEXP) return new RegExp(first as string, valueOf(cells[at + NODE_HEAD + 1]!) as string)
  const View = VIEWS[FIRST_VIEW - kind]
  if (View === undefined) throw new Error('a kind of object is unknown')
  if (View === Buffer) return Buffer.from(arrays.take(first as number))
  return arrays.next(View as Uint8ArrayConstructor, first as number)
}

function fill(object: unknown, cells: Int32Array, at: number, layouts: Layout[], valueOf: ValueOf): void {
  const kind = cells[at]!
  const length = cells[at + 1]!
  const from = at + NODE_HEAD
  if (kind >= 0) {
    const keys = layouts[kind]![1]
    if (keys.length !== length) throw new Error('an object has the wrong number of fields')
    for (let i = 0; i < length; i++) (object as Record<string, unknown>)[keys[i]!] = valueOf(cells[from + i]!)
  } else if (kind === ARRAY) {
    for (let i = 0; i < length; i++) (object as unknown[]).push(valueOf(cells[from + i]!))
  } else if (kind === SET) {
    for (let i = 0; i < length; i++) (object as Set<unknown>).add(valueOf(cells[from + i]!))
  } else if (kind === MAP) {
    const map = object as Map<unknown, unknown>
    const size = length >> 1
    for (let i = from; i < from + size; i++) map.set(valueOf(cells[i]!), valueOf(cells[i + size]!))
  }
}
