// The source that polls PostgreSQL with queries, also under the class names of Confluent's and Aiven's JDBC sources.

import type { SourceConnector } from '@odradek/connect'
import { checkInstalled, PG } from '@odradek/connectors/shared'
import type { World } from '@odradek/world'
import { parseCheckpoint } from './lookback.ts'
import { parsePosition } from './position.ts'
import { AIVEN_CLASS, POLLING_DEFINITIONS, readPollingSettings, taskConfigs } from './settings.ts'

export function postgresPollingSource(world: World, version: string): SourceConnector {
  return {
    type: 'source',
    name: 'odradek.PostgresPollingSource',
    aliases: [
      'PostgresPollingSource',
      'JdbcSourceConnector',
      'io.confluent.connect.jdbc.JdbcSourceConnector',
      AIVEN_CLASS
    ],
    version,
    settings: POLLING_DEFINITIONS,
    check(settings, origin) {
      readPollingSettings(settings)
      checkInstalled(PG, origin)
    },
    checkOffsets: (_, offsets) => {
      for (const { partition, offset } of offsets) {
        const parse = 'lookback' in partition ? parseCheckpoint : parsePosition
        if (offset !== null && !('exclusions' in partition || 'sweep' in partition)) parse(offset)
      }
    },
    isExactlyOnce: (settings) => readPollingSettings(settings).hasIds,
    tasks: taskConfigs,
    async *read(context) {
      const { PollingTask } = await import('./task.ts')
      yield* new PollingTask(world, context).read()
    }
  }
}
