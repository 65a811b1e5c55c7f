// Reads the columns header of each record, keeps the newest shape, and projects rows and keys to that shape.

import { isObject, readGeneration, readShape, type SchemaAndValue, type Shape, type SinkRecord } from '@odradek/connect'
import { identify } from '../identify.ts'
import { Projection } from './projection.ts'
import { bindShape, isNewer, isSameTable, type SourceTable } from './source-table.ts'

export class ShapeTracker {
  readonly stored: SourceTable | undefined
  /** If this differs from `stored`, the table must change before it takes another row. */
  current: SourceTable | undefined
  readonly #topics: readonly string[]
  readonly #headers = new WeakMap<Shape, SourceTable>()
  readonly #bound = new WeakSet<SourceTable>()
  #projections = new WeakMap<SourceTable, { row: Projection; key: Projection }>()

  /** `topics` are those that have written to the table. */
  constructor(stored: SourceTable | undefined, topics: readonly string[]) {
    this.stored = stored
    this.current = stored
    this.#topics = stored === undefined ? topics : [stored.topic, ...topics]
  }

  /** Undefined without the header, or if several sources share the table, because their numbers are unrelated. */
  read(record: SinkRecord): SourceTable | undefined {
    const topic = record.originalTopic ?? record.topic
    const shape = readShape(record)
    if (shape === undefined || this.#topics.some((each) => each !== topic)) return undefined

    const generation = readGeneration(record)?.id ?? 0
    const { topicId } = record
    let seen = this.#headers.get(shape)
    if (seen?.generation !== generation || seen.topic !== topic || seen.topicId !== topicId) {
      seen = { ...shape, topic, topicId, generation, key: isObject(record.key) ? Object.keys(record.key) : [] }
      this.#headers.set(shape, seen)
    }
    return this.current === undefined || isSameTable(this.current, seen) || isNewer(seen, this.current)
      ? seen
      : undefined
  }

  /** Returns whether the bindings have changed. */
  bind(seen: SourceTable, row: SchemaAndValue, listSettingPaths: () => string[]): boolean {
    if (this.#bound.has(seen)) return false
    this.#bound.add(seen)

    const before = this.current
    this.current = bindShape(before, seen, { fields: identify(row, seen), settingPaths: listSettingPaths() })
    if (this.current !== before) this.#projections = new WeakMap()
    return this.current !== before
  }

  project<T extends SchemaAndValue>(from: SourceTable, given: T, kind: 'row' | 'key'): T {
    const to = this.current
    const isCurrent = to?.generation === from.generation && to.version === from.version
    if (to === undefined || isCurrent || !isSameTable(to, from)) return given

    let projections = this.#projections.get(from)
    if (projections === undefined) {
      const create = (addsDefaults: boolean) => new Projection({ from, to }, { addsDefaults })
      projections = { row: create(true), key: create(false) }
      this.#projections.set(from, projections)
    }
    return projections[kind].project(given)
  }
}
