// Looks for rows of a table whose keys have no record in its compacted topic. Compaction keeps the last record of each
// key, so without such rows the table has missed no tombstone.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { DataError, type SinkPartition } from '@odradek/connect'
import { type TableRecord, toChange, withKeyFields } from '../changes.ts'
import { tupleText } from '../data/primitives.ts'
import { createKeyText } from '../data/table-writer.ts'
import type { TableSchema } from '../data/types.ts'
import { COMPARED_ROWS_MAX, readKeys } from '../heuristics/key-change.ts'
import type { SinkEnvironment } from '../sink-environment.ts'
import type { Table } from '../table/table.ts'
import { TableColumns } from '../table-columns.ts'

interface Topic {
  readonly consumer: Consumer
  readonly partitions: readonly SinkPartition[]
  decode(record: ConsumerRecord): Promise<TableRecord>
}

/** Undefined if the table names no key, or has too many rows to compare. */
export async function countOrphanRows(
  environment: SinkEnvironment,
  table: Table,
  topic: Topic
): Promise<number | undefined> {
  const columns = new TableColumns(environment, table.name, table.metadata)
  const [schema, keyIds] = [columns.schema as TableSchema, columns.ownKeyIds]
  if (keyIds.length === 0) return undefined

  const orphans = new Set<string>()
  for await (const values of readKeys(environment, table, schema, keyIds)) {
    if (orphans.add(tupleText(values)).size > COMPARED_ROWS_MAX) return undefined
  }

  const keyText = createKeyText(schema, keyIds)
  for await (const record of readAll(environment, topic)) {
    try {
      const change = toChange(record, environment.settings)
      if (change === undefined || change.action === 'truncate') continue
      const key = { schema: record.keySchema, value: record.key }
      const isByName = change.action === 'write' && !columns.isNumbered(record)
      const row = isByName ? columns.makeRow(record, change) : columns.project(record, withKeyFields(change, key))
      orphans.delete(keyText(columns.converter.convertKey(row, keyIds)))
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }
    if (orphans.size === 0) break
  }
  return orphans.size
}

async function* readAll(
  { context }: SinkEnvironment,
  { consumer, partitions, decode }: Topic
): AsyncGenerator<TableRecord> {
  consumer.assign(partitions)
  consumer.seekToBeginning()

  // Compaction may remove a record while it is looked for, so each partition is read to an end that is fetched
  // afterwards too.
  for (let round = 0; round < 2; round++) {
    const ends = await consumer.endOffsets(partitions)
    const ranges = partitions.map((partition) => ({ ...partition, end: ends.get(topicPartitionKey(partition)) ?? 0 }))
    for await (const records of readRanges(consumer, ranges, { signal: context.signal, includesLater: true })) {
      for (const record of records) yield await decode(record)
    }
  }
}
