// A table stores options that later runs need not repeat. Without them, a new table would get an excluded field, a
// different key or wrong times, so every message that recommends a new table lists them.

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

  /** Call at startup. Anything that the table stores later comes from this run's options. */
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
          `The field ${path} was previously excluded, and earlier records have it. To exclude it, ${advise([COLUMN_SETTING + path, 'omit'])}`
      )
      lines.push(`A new table gets only the records that the topic still has, so ${name} may have more.`)
      if (lacking.length > 0)
        lines.push(`A new table lacks the settings that this one has stored, so also ${advise(...lacking)}`)
      return lines
    }
  }

  addTo(message: string, { reason, details }: ReasonOptions): string {
    const lines = reason === 'NEW_TABLE_ADVISED' ? (this.#describe?.(details.retypedFields) ?? []) : []
    return [message, ...lines].join('\n')
  }
}

/** The table's key and partitions, unless they are configured. `isRetyped` selects the fields that become strings. */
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
