// Holds equality deletes in memory, and finds the rows that they remove by reading the key columns of candidate files.

import { hasAnyId, requireColumn } from '../data/schema.ts'
import { createKeyText } from '../data/table-writer.ts'
import type { Row, TableSchema } from '../data/types.ts'
import { fileRange, type KeyRange, overlaps, rowRange } from '../table/key-ranges.ts'
import { type LiveFile, readFiles } from '../table/manifests.ts'
import { currentSchema, type Snapshot } from '../table/metadata.ts'
import type { Table } from '../table/table.ts'
import type { TableRows } from '../table/table-rows.ts'

/**
 * Up to this many keys are compared individually with each data file's bounds. Beyond that, only bounds are compared.
 */
const SINGLE_KEYS_MAX = 2000

/** The deletes with the same key columns. */
interface Kind {
  /** Only the columns that have the key. */
  readonly schema: TableSchema
  readonly keyText: (row: Row) => string
  /** The sequence number of the last delete of each key. */
  readonly deletedAt: Map<string, number>
  readonly ranges: { readonly sequence: number; readonly range: KeyRange }[]
  /** The paths of the data files that may have one of the keys. */
  readonly targets: Set<string>
}

export class EqualityDeletes {
  readonly #rows: TableRows
  readonly #kinds: readonly Kind[]

  /** `deletes` are files of `snapshot`, or new files with their statistics, oldest first. */
  static async load(table: Table, snapshot: Snapshot | undefined, deletes: readonly LiveFile[], rows: TableRows) {
    const kinds: Kind[] = []
    for (const files of Map.groupBy(deletes, (file) => String(file.equality_ids)).values())
      kinds.push(await loadKind(table, snapshot, files, rows))
    return new EqualityDeletes(rows, kinds)
  }

  private constructor(rows: TableRows, kinds: readonly Kind[]) {
    this.#rows = rows
    this.#kinds = kinds
  }

  mayHit(file: LiveFile): boolean {
    return this.#kinds.some(({ targets }) => targets.has(file.file_path))
  }

  async findPositions(file: LiveFile): Promise<number[]> {
    const positions: number[] = []
    for (const { schema, keyText, deletedAt, targets } of this.#kinds) {
      if (!targets.has(file.file_path)) continue
      let position = 0
      for await (const rows of this.#rows.read(file, schema)) {
        for (const row of rows) {
          if ((deletedAt.get(keyText(row)) ?? 0) > file.sequence) positions.push(position)
          position++
        }
      }
    }
    return positions
  }
}

async function loadKind(
  table: Table,
  snapshot: Snapshot | undefined,
  files: readonly LiveFile[],
  rows: TableRows
): Promise<Kind> {
  const keyIds = files[0].equality_ids ?? []
  const whole = currentSchema(table.metadata)
  const schema = { ...whole, fields: whole.fields.filter((field) => hasAnyId(field, keyIds)) }
  const [columns, keyText] = [keyIds.map((id) => requireColumn(schema, id)), createKeyText(schema, keyIds)]
  const kind: Kind = { schema, keyText, deletedAt: new Map(), ranges: [], targets: new Set() }

  const large = new Map<string, LiveFile>()
  for (const file of files) {
    const { sequence } = file
    const isLarge = kind.ranges.length + file.record_count > SINGLE_KEYS_MAX
    if (isLarge) large.set(file.file_path, file)
    for await (const page of rows.read(file, schema)) {
      for (const row of page) {
        kind.deletedAt.set(keyText(row), sequence)
        if (!isLarge) kind.ranges.push({ sequence, range: rowRange(row, columns) })
      }
    }
  }
  for await (const file of readFiles(table, snapshot, 'deletes')) {
    if (large.has(file.file_path)) large.set(file.file_path, file)
  }
  for (const file of large.values())
    kind.ranges.push({ sequence: file.sequence, range: fileRange(table, file, keyIds) })

  const pause = table.slices()
  for await (const file of readFiles(table, snapshot, 'data')) {
    const own = fileRange(table, file, keyIds)
    const isTarget = kind.ranges.some(({ sequence, range }) => sequence > file.sequence && overlaps(range, own))
    if (isTarget) kind.targets.add(file.file_path)
    await pause()
  }
  return kind
}
