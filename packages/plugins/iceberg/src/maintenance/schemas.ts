// Removes the schemas that nothing needs. Each version of a table's metadata has all its schemas.

import { children } from '../data/schema.ts'
import type { Type } from '../data/types.ts'
import { branchHead, type TableMetadata } from '../table/metadata.ts'
import type { Table } from '../table/table.ts'
import { allowsRemoval, MAINTENANCE_FAILURES_MAX } from './expiry.ts'

const fieldIds = (type: Type): number[] => children(type).flatMap((field) => [field.id, ...fieldIds(field.type)])

function findUnused(metadata: TableMetadata, branch: string): number[] {
  const { schemas, snapshots, 'current-schema-id': current } = metadata
  const used = new Set([current, ...snapshots.map((snapshot) => snapshot['schema-id'])])
  // A commit in flight has seen the head, and may refer to the head's schema or any later one.
  const headSchemaId = branchHead(metadata, branch)?.['schema-id'] ?? 0
  const byUse = Map.groupBy(schemas, ({ 'schema-id': id }) => !used.has(id) && id < headSchemaId)

  // Partition specs and equality deletes may name a column that was dropped, so each column keeps its last schema.
  const described = new Set(byUse.get(false)?.flatMap(fieldIds))
  const unused: number[] = []
  for (const schema of byUse.get(true)?.toReversed() ?? []) {
    const countBefore = described.size
    for (const id of fieldIds(schema)) described.add(id)
    if (described.size === countBefore) unused.push(schema['schema-id'])
  }
  return unused
}

export function removeUnusedSchemas(table: Table, branch: string): Promise<void> {
  return table.update(() => {
    const ids = allowsRemoval(table.metadata) ? findUnused(table.metadata, branch) : []
    return ids.length === 0 ? [] : [{ action: 'remove-schemas', 'schema-ids': ids }]
  }, MAINTENANCE_FAILURES_MAX)
}
