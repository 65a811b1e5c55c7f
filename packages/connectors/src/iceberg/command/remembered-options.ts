// A table remembers options that later runs do not repeat. A new table without them would get a left-out field or
// another key, so each message that advises one names them.

import { COLUMN_SETTING } from '../columns/rules.ts'
import { formatSpec } from '../data/partitions.ts'
import type { Lake } from '../lake.ts'
import { readRecordKeys, sameNames } from '../source-watch.ts'
import { findSpec, type TableMetadata } from '../table/metadata.ts'
import { columnIds, TableColumns } from '../table-columns.ts'

export class RememberedOptions {
  #describe: ((message: string) => string[]) | undefined

  /** At the start of a run. What the table learns later, it has from this run's options. */
  learn(lake: Lake, name: string, metadata: TableMetadata): void {
    const { settings, advise } = lake
    const { idColumns, partitionBy } = settings.forTable(name)
    const { schema, ownKeyIds, rememberedRules, possiblyOmitted } = new TableColumns(lake, name, metadata)

    const paths = new Map(Array.from(schema ? columnIds(schema) : [], ([path, id]) => [id, path]))

    // A key that the records have needs no option, and may have changed.
    const key = ownKeyIds.flatMap((id) => paths.get(id) ?? [])
    const isOfRecords = readRecordKeys(name, metadata).some((names) => sameNames(names, key))
    const needsKey = key.length > 0 && idColumns.length === 0 && !isOfRecords
    const partitions = partitionBy === '' ? formatSpec(findSpec(metadata), paths) : ''

    this.#describe = (message) => {
      const isAdvised = (path: string) =>
        [' ', " '", COLUMN_SETTING].some((head) => message.includes(`${head}${path}=`))
      const options = rememberedRules.flatMap(([path, text]) =>
        isAdvised(path) ? [] : [[COLUMN_SETTING + path, text] as const]
      )
      if (needsKey) options.push(['iceberg.tables.default-id-columns', key.join()])

      if (partitions !== '') options.push(['iceberg.tables.default-partition-by', partitions])

      const lines = possiblyOmitted.map(
        (path) =>
          `If ${path} was once left out, earlier records have it. To keep it out, ${advise([COLUMN_SETTING + path, 'omit'])}`
      )
      if (options.length > 0) {
        lines.push(`A new table lacks the settings that this one remembers, so also ${advise(...options)}`)
      }
      if (rememberedRules.some(([, text]) => text.includes(':'))) {
        lines.push('A unit of time then applies to all records, also if earlier ones have another.')
      }
      return lines
    }
  }

  addTo(message: string): string {
    const lines = /\bnew table\b/.test(message) ? (this.#describe?.(message) ?? []) : []
    return [message, ...lines].join('\n')
  }
}
