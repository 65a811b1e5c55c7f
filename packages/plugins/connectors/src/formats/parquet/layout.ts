// Maps a tree of fields to Parquet's schema and columns.
//
// A row is first appended to a block: a byte for each optional field, a count for each list or map, and PLAIN values.
// An open file thus needs one buffer however many columns it has. A full block is split into a page for each column,
// by builders that all files of the layout share.

import { type Nesting, PageBuilder } from './pages.ts'
import { Bytes, type Plain, type Primitive } from './plain.ts'

/** A struct is an array of its fields' values, a list is an array, and a map is an array of [key, value]. */
export type Value = null | Primitive | readonly Value[]
export type Row = readonly Value[]

export interface ParquetField {
  readonly name: string
  /** Parquet's `field_id`. */
  readonly id?: number
  /** The index in the parent's value array. */
  readonly position: number
  readonly isOptional: boolean
  readonly type: Plain | Group
}

/** A list has one field, for its elements. A map has two, for its keys and values. */
interface Group {
  readonly kind: 'struct' | 'list' | 'map'
  readonly fields: readonly ParquetField[]
}

const REPEATED = {
  list: { annotation: 'LIST', name: 'list' },
  map: { annotation: 'MAP', name: 'key_value' }
}

interface Node {
  readonly kind: 'primitive' | 'struct' | 'list' | 'map'
  /** The index in the parent's value array. */
  readonly position: number
  readonly isOptional: boolean
  readonly nesting: Nesting
  readonly children: readonly Node[]
  readonly columns: readonly PageBuilder[]
}

export class Layout {
  /** Parquet's schema, depth first. */
  readonly elements: object[] = []
  readonly columns: PageBuilder[] = []
  /** A scratch buffer for encoding pages. */
  readonly scratch = new Bytes()
  readonly #nodes: readonly Node[]

  constructor(name: string, fields: readonly ParquetField[]) {
    this.#nodes = this.#group({ name }, fields, { path: [], definition: 0, repetition: 0 })
  }

  append(block: Bytes, row: Row): void {
    appendFields(this.#nodes, block, row)
  }

  /** Moves the values of the block into the columns. */
  split(block: Bytes): void {
    for (let at = 0; at < block.length;) at = splitFields(this.#nodes, block, at, 0)
    block.length = 0
  }

  #group(element: object, fields: readonly ParquetField[], parent: Nesting): Node[] {
    this.elements.push({ ...element, num_children: fields.length })
    return fields.map((field) =>
      this.#node(field, {
        path: [...parent.path, field.name],
        definition: parent.definition + (field.isOptional ? 1 : 0),
        repetition: parent.repetition
      })
    )
  }

  #node({ name, id, position, isOptional, type }: ParquetField, nesting: Nesting): Node {
    const element = { name, field_id: id, repetition_type: isOptional ? 'OPTIONAL' : 'REQUIRED' }
    const firstColumn = this.columns.length

    let children: Node[] = []
    if (!('kind' in type)) {
      this.columns.push(new PageBuilder(type, nesting))
      this.elements.push({ ...element, ...type.element })
    } else if (type.kind === 'struct') {
      children = this.#group(element, type.fields, nesting)
    } else {
      const { annotation, name: inner } = REPEATED[type.kind]
      const logical = { converted_type: annotation, logical_type: { type: annotation } }
      this.elements.push({ ...element, ...logical, num_children: 1 })
      children = this.#group({ name: inner, repetition_type: 'REPEATED' }, type.fields, {
        path: [...nesting.path, inner],
        definition: nesting.definition + 1,
        repetition: nesting.repetition + 1
      })
    }

    const kind = 'kind' in type ? type.kind : 'primitive'
    return { kind, position, isOptional, nesting, children, columns: this.columns.slice(firstColumn) }
  }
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
    for (const item of value as Row) {
      if (node.kind === 'list') append(node.children[0], block, item)
      else appendFields(node.children, block, item as Row)
    }
  }
}

/** Returns the position after the fields. */
function splitFields(nodes: readonly Node[], block: Bytes, start: number, repetition: number): number {
  let at = start
  for (const { kind, isOptional, nesting, children, columns } of nodes) {
    if (isOptional && block.buffer[at++] === 0) {
      for (const column of columns) column.addLevels(repetition, nesting.definition - 1)
    } else if (kind === 'primitive') {
      at = columns[0].addValue(block, at, repetition)
    } else if (kind === 'struct') {
      at = splitFields(children, block, at, repetition)
    } else {
      const count = block.view.getInt32(at, true)
      at += 4
      if (count === 0) {
        for (const column of columns) column.addLevels(repetition, nesting.definition)
      }
      for (let index = 0; index < count; index++)
        at = splitFields(children, block, at, index === 0 ? repetition : nesting.repetition + 1)
    }
  }
  return at
}
