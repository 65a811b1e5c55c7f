// Maps the schema of a table to Parquet's columns.
//
// A row is first appended to a block: a byte for each optional field, a count for each list or map, and PLAIN values.
// An open file thus needs one buffer however many columns it has. A full block is split into a page for each column,
// by builders that all files of the layout share.

import { type Nesting, PageBuilder } from './pages.ts'
import { Bytes } from './plain.ts'
import { children, hasAnyId, isStruct } from './schema.ts'
import type { NestedField, Primitive, Row, StructType, Type, Value } from './types.ts'

interface Node {
  readonly kind: 'primitive' | 'struct' | 'list' | 'map'
  /** In the array of the parent's value. */
  readonly position: number
  readonly isOptional: boolean
  readonly nesting: Nesting
  readonly children: readonly Node[]
  readonly columns: readonly PageBuilder[]
}

export class Layout {
  /** Parquet's schema, depth first. Readers find the columns by `field_id`. */
  readonly elements: object[] = []
  readonly columns: PageBuilder[] = []
  /** For the making of pages. */
  readonly scratch = new Bytes()
  readonly #onlyIds: readonly number[] | undefined
  readonly #nodes: readonly Node[]

  constructor(schema: StructType, onlyIds?: readonly number[]) {
    this.#onlyIds = onlyIds
    this.#nodes = this.#group({ name: 'table' }, schema, { name: '', path: [], definition: 0, repetition: 0 })
  }

  append(block: Bytes, row: Row): void {
    appendFields(this.#nodes, block, row)
  }

  /** Moves the values of the block into the columns. */
  split(block: Bytes): void {
    for (let at = 0; at < block.length; ) at = splitFields(this.#nodes, block, at, 0)
    block.length = 0
  }

  #group(element: object, type: Type, parent: Nesting): Node[] {
    const stored = [...children(type).entries()].filter(
      ([, field]) => hasColumns(field) && (!this.#onlyIds || hasAnyId(field, this.#onlyIds))
    )
    this.elements.push({ ...element, num_children: stored.length })
    const names = new Set<string>()
    return stored.map(([position, field]) => {
      let name = storedName(field.name)
      while (names.has(name)) name += '_'
      names.add(name)
      return this.#node(field, position, {
        name: parent.name ? `${parent.name}.${field.name}` : field.name,
        path: [...parent.path, name],
        definition: parent.definition + (field.required ? 0 : 1),
        repetition: parent.repetition
      })
    })
  }

  #node({ id, type, required }: NestedField, position: number, nesting: Nesting): Node {
    const element = { name: nesting.path.at(-1), field_id: id, repetition_type: required ? 'REQUIRED' : 'OPTIONAL' }
    const firstColumn = this.columns.length
    let nodes: Node[] = []
    if (typeof type === 'string') {
      const column = new PageBuilder(id, type, nesting)
      this.columns.push(column)
      this.elements.push({ ...element, ...column.plain.element })
    } else if (type.type === 'struct') nodes = this.#group(element, type, nesting)
    else {
      const [annotation, name] = type.type === 'list' ? ['LIST', 'list'] : ['MAP', 'key_value']
      const logical = { converted_type: annotation, logical_type: { type: annotation } }
      this.elements.push({ ...element, ...logical, num_children: 1 })
      nodes = this.#group({ name, repetition_type: 'REPEATED' }, type, {
        name: nesting.name,
        path: [...nesting.path, name],
        definition: nesting.definition + 1,
        repetition: nesting.repetition + 1
      })
    }
    const kind = typeof type === 'string' ? 'primitive' : type.type
    return { kind, position, isOptional: !required, nesting, children: nodes, columns: this.columns.slice(firstColumn) }
  }
}

/** Parquet cannot store a struct without fields. */
function hasColumns({ type }: NestedField): boolean {
  return isStruct(type) ? type.fields.some(hasColumns) : children(type).every(hasColumns)
}

/** The name that Java's writer uses. Some readers would take a dot for a path. */
function storedName(name: string): string {
  const escaped = (character: string): string => `_x${character.codePointAt(0)?.toString(16).toUpperCase()}`
  return name.replace(/[^\p{L}\p{Nd}_]/gu, escaped).replace(/^\d/, '_$&')
}

function appendFields(nodes: readonly Node[], block: Bytes, values: Row): void {
  for (const node of nodes) append(node, block, values[node.position])
}

function append(node: Node, block: Bytes, value: Value): void {
  if (node.isOptional) {
    block.byte(value === null ? 0 : 1)
    if (value === null) return
  }
  if (node.kind === 'primitive') node.columns[0].plain.write(block, value as Primitive)
  else if (node.kind === 'struct') appendFields(node.children, block, value as Row)
  else {
    block.int32((value as Row).length)
    for (const item of value as Row)
      if (node.kind === 'list') append(node.children[0], block, item)
      else appendFields(node.children, block, item as Row)
  }
}

/** Returns the position after the fields. */
function splitFields(nodes: readonly Node[], block: Bytes, start: number, repetition: number): number {
  let at = start
  for (const { kind, isOptional, nesting, children, columns } of nodes) {
    if (isOptional && block.buffer[at++] === 0)
      for (const column of columns) column.addLevels(repetition, nesting.definition - 1)
    else if (kind === 'primitive') at = columns[0].addValue(block, at, repetition)
    else if (kind === 'struct') at = splitFields(children, block, at, repetition)
    else {
      const count = block.view.getInt32(at, true)
      at += 4
      if (count === 0) for (const column of columns) column.addLevels(repetition, nesting.definition)
      for (let index = 0; index < count; index++)
        at = splitFields(children, block, at, index === 0 ? repetition : nesting.repetition + 1)
    }
  }
  return at
}
