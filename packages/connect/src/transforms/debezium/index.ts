// Debezium's transforms, by their class names.

import { ConfigError, type Settings } from '../../settings.ts'
import type { CreateTransform } from '../transform.ts'
import { extractChangedRecordState, headerToValue } from './changed-fields.ts'
import { eventRouter } from './event-router.ts'
import { extractNewRecordState } from './new-record-state.ts'
import { partitionRouting } from './partition-routing.ts'
import { contentBasedRouter, scriptFilter } from './scripts.ts'
import { timezoneConverter } from './timezone-converter.ts'
import { logicalTableRouter } from './topic-router.ts'

/** Refuses the settings of the original that would change the records here, and are not served. */
const refusing =
  (unserved: RegExp, make: (settings: Settings) => ReturnType<CreateTransform>): CreateTransform =>
  (settings) => {
    for (const [name, value] of Object.entries(settings))
      if (unserved.test(name) && !/^(?:false)?$/i.test(value.trim()))
        throw new ConfigError(`Invalid value ${value} for configuration ${name}: This transform does not support it`)
    return make(settings)
  }

const OLD_ADDITIONS = /^(?:add\.source\.fields|operation\.header)$/
const NEW_STATE = `delete.tombstone.handling.mode delete.handling.mode drop.tombstones route.by.field add.fields add.fields.prefix
  add.headers add.headers.prefix drop.fields.header.name drop.fields.from.key drop.fields.keep.schema.compatible add.source.fields
  operation.header replace.null.with.default`
const ROUTER = `topic.regex topic.replacement key.enforce.uniqueness key.field.name key.field.regex key.field.replacement
  schema.name.adjustment.mode logical.table.cache.size logical.destination.cache.size`
const OUTBOX = `table.op.invalid.behavior debezium.op.invalid.behavior table.field.event.id table.field.event.key table.field.event.type
  table.field.event.timestamp table.field.event.payload table.field.event.payload.id table.field.event.schema.version
  table.fields.additional.placement table.field.additional.missing table.fields.additional.error.on.missing route.by.field
  route.topic.regex route.topic.replacement route.tombstone.on.empty.payload table.expand.json.payload
  table.json.payload.null.behavior table.json.payload.empty.array.behavior field.name.adjustment.mode tracing.span.context.field
  tracing.operation.name tracing.with.context.field.only`
const SCRIPT = 'language topic.regex null.handling.mode'

/** Each transform with the names of its settings. */
const classes: Readonly<Record<string, readonly [CreateTransform, string]>> = {
  ByLogicalTableRouter: [logicalTableRouter, ROUTER],
  ContentBasedRouter: [contentBasedRouter, `topic.expression ${SCRIPT}`],
  ExtractChangedRecordState: [extractChangedRecordState, 'header.changed.name header.unchanged.name'],
  ExtractNewRecordState: [refusing(OLD_ADDITIONS, extractNewRecordState), NEW_STATE],
  Filter: [scriptFilter, `condition ${SCRIPT}`],
  HeaderToValue: [headerToValue, 'headers fields operation'],
  TimezoneConverter: [timezoneConverter, 'converted.timezone include.list exclude.list'],
  ToLogicalTopicRouter: [logicalTableRouter, ROUTER],
  // The name until Debezium 0.9, with the defaults of that time.
  UnwrapFromEnvelope: [
    refusing(OLD_ADDITIONS, (settings) => extractNewRecordState({ 'drop.tombstones': 'true', ...settings })),
    NEW_STATE
  ],
  'outbox.EventRouter': [refusing(/^tracing\./, eventRouter), OUTBOX],
  'partitions.PartitionRouting': [
    partitionRouting,
    'partition.payload.fields partition.topic.num partition.hash.function'
  ]
}

const named = Object.entries(classes).map(([name, entry]) => [`io.debezium.transforms.${name}`, ...entry] as const)

export const debeziumTransforms = named.map(([name, create]): [string, CreateTransform] => [name, create])

export const debeziumSettingNames = new Map<string, string[]>(
  named.map(([name, , names]) => [name, names.split(/\s+/)])
)
