// A table remembers options that later runs do not repeat. A new table without them would get a left-out field, another
// key or wrong times, so each message that advises one names them.

import type { ReasonOptions } from '@odradek/base'
import { COLUMN_SETTING, NO_RULE, withAllUnits } from '../columns/rules.ts'
import { formatSpec, isTimeTransform } from '../data/partitions.ts'
import { readRecordKeys, sameNames } from '../heuristics/source-watch.ts'
import type { SinkEnvironment } from '../sink-environment.ts'
import { findSpec, type TableMetadata } from '../table/metadata.ts'
import { columnIds, TableColumns } from '../table-columns.ts'

type Setting = readonly [name: string, value: string]

export class RememberedOptions {
  #describe: ((retypedFields: readonly string[]) => string[]) | undefined

  /** At the start of a run. What the table learns later, it has from this run's options. */
  learn(environment: SinkEnvironment, name: string, metadata: TableMetadata): void {
    const { settings, advise } = environment
    const columns = new TableColumns(environment, name, metadata)
    const { rules, replacedRules } = columns

    const lackingRules = Object.entries(rules)
      .map(([path, text]) => [path, withAllUnits(text, replacedRules.get(path) ?? [])] as const)
      .filter(([path, text]) => text !== NO_RULE && text !== settings.columnRules[path])
    const onceOmitted = [...replacedRules.keys()].filter(
      (path) => replacedRules.get(path)?.includes('omit') && rules[path] !== 'omit'
    )

    this.#describe = (retypedFields) => {
      const isAdvised = (path: string) => retypedFields.includes(path)
      const lacking = lackingRules
        .filter(([path]) => !isAdvised(path))
        .map(([path, text]): Setting => [COLUMN_SETTING + path, text])
        .concat(findLayoutSettings(environment, { name, metadata, columns }, isAdvised))

      const lines = onceOmitted.map(
        (path) =>
          `The field ${path} was once left out, and earlier records have it. To keep it out, ${advise([COLUMN_SETTING + path, 'omit'])}`
      )
      lines.push(`A new table gets only the records that the topic still has, so ${name} may have more.`)
      if (lacking.length > 0) lines.push(`It lacks the settings that this one remembers, so also ${advise(...lacking)}`)
      return lines
    }
  }

  addTo(message: string, { reason, details }: ReasonOptions): string {
    const lines = reason === 'NEW_TABLE_ADVISED' ? (this.#describe?.(details.retypedFields) ?? []) : []
    return [message, ...lines].join('\n')
  }
}

/** The table's key and partitions, unless the settings name them. `isRetyped` tells the fields that become text. */
function findLayoutSettings(
  { settings }: SinkEnvironment,
  { name, metadata, columns }: { name: string; metadata: TableMetadata; columns: TableColumns },
  isRetyped: (path: string) => boolean
): Setting[] {
  const { idColumns, partitionBy } = settings.forTable(name)
  const paths = new Map(Array.from(columns.schema ? columnIds(columns.schema) : [], ([path, id]) => [id, path]))
  const found: Setting[] = []

  // A key that the records have needs no option, and may have changed.
  const key = columns.ownKeyIds.flatMap((id) => paths.get(id) ?? [])
  const isOfRecords = readRecordKeys(name, metadata).some((names) => sameNames(names, key))
  const needsKey = key.length > 0 && idColumns.length === 0 && !isOfRecords
  if (needsKey) found.push(['iceberg.tables.default-id-columns', key.join()])

  const spec = findSpec(metadata)
  const fields = spec.fields.filter(
    ({ transform, 'source-id': id }) => !(isTimeTransform(transform) && isRetyped(paths.get(id) ?? ''))
  )
  const partitions = partitionBy === '' ? formatSpec({ ...spec, fields }, paths) : ''
  if (partitions !== '') found.push(['iceberg.tables.default-partition-by', partitions])
  return found
}
