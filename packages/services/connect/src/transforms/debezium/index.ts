// Debezium's transforms, by their class names.

import { ConfigError } from '../../settings.ts'
import type { CreateTransform } from '../transform.ts'
import { extractChangedRecordState, headerToValue } from './changed-fields.ts'
import { eventRouter } from './event-router.ts'
import { extractNewRecordState } from './new-record-state.ts'
import { partitionRouting } from './partition-routing.ts'
import { contentBasedRouter, scriptFilter } from './scripts.ts'
import {
  changedStateSettings,
  headerSettings,
  newStateSettings,
  outboxSettings,
  partitionSettings,
  routerSettings,
  scriptSettings,
  timezoneSettings
} from './settings.ts'
import { timezoneConverter } from './timezone-converter.ts'
import { logicalTableRouter } from './topic-router.ts'

/** Wraps a transform to reject unsupported Debezium settings that would affect the records. */
const rejectingSettings =
  (unsupported: RegExp, make: CreateTransform): CreateTransform =>
  (settings, context) => {
    for (const [name, value] of Object.entries(settings)) {
      if (unsupported.test(name) && !/^(?:false)?$/i.test(value.trim())) {
        throw ConfigError.forSetting({ setting: name, value, problem: 'This transform does not support it' })
      }
    }
    return make(settings, context)
  }

const OLD_ADDITIONS = /^(?:add\.source\.fields|operation\.header)$/

/** Each transform with the names of its settings. */
const classes: Readonly<Record<string, readonly [CreateTransform, readonly string[]]>> = {
  ByLogicalTableRouter: [logicalTableRouter, routerSettings.names],
  ContentBasedRouter: [contentBasedRouter, ['topic.expression', ...scriptSettings.names]],
  ExtractChangedRecordState: [extractChangedRecordState, changedStateSettings.names],
  ExtractNewRecordState: [rejectingSettings(OLD_ADDITIONS, extractNewRecordState), newStateSettings.names],
  Filter: [scriptFilter, ['condition', ...scriptSettings.names]],
  HeaderToValue: [headerToValue, headerSettings.names],
  TimezoneConverter: [timezoneConverter, timezoneSettings.names],
  ToLogicalTopicRouter: [logicalTableRouter, routerSettings.names],
  // The transform's name until Debezium 0.9, with that version's defaults.
  UnwrapFromEnvelope: [
    rejectingSettings(OLD_ADDITIONS, (settings, context) =>
      extractNewRecordState({ 'drop.tombstones': 'true', ...settings }, context)
    ),
    newStateSettings.names
  ],
  'outbox.EventRouter': [rejectingSettings(/^tracing\./, eventRouter), outboxSettings.names],
  'partitions.PartitionRouting': [partitionRouting, partitionSettings.names]
}

const named = Object.entries(classes).map(([name, entry]) => [`io.debezium.transforms.${name}`, ...entry] as const)

export const debeziumTransforms = named.map(([name, create]): [string, CreateTransform] => [name, create])

export const debeziumSettingNames = new Map<string, readonly string[]>(named.map(([name, , names]) => [name, names]))
