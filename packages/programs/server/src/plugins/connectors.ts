// The connectors and converters of the plug-ins. A Connect worker loads them all, unlike the commands in commands.ts.

import type { Connector, Plugins } from '@odradek/connect'
import { postgresPollingSource, postgresSink, postgresSource } from '@odradek/connect-postgres'
import {
  binaryDataConverter,
  cloudEventsConverter,
  elasticsearchSinks,
  fileSink,
  fileSource,
  httpSinks,
  registryConverters,
  type StandardStreams,
  s3Sinks
} from '@odradek/connectors'
import { icebergSink } from '@odradek/iceberg'
import type { World } from '@odradek/world'

export type { StandardStreams }

export function ownConnectors(world: World, version: string, streams?: StandardStreams): Connector[] {
  const connectors = [
    ...httpSinks(world, version),
    ...elasticsearchSinks(world, version),
    ...s3Sinks(world, version),
    icebergSink(world, version),
    postgresSource(world, version),
    postgresPollingSource(world, version),
    postgresSink(world, version)
  ]
  return [
    // The file connectors are Apache Kafka's, and keep its formats.
    fileSink(world, version, streams),
    fileSource(world, version, streams),
    ...connectors.map((connector) => ({ ...connector, isBuiltIn: true }))
  ]
}

export function addOwnConverters(plugins: Plugins, version: string): void {
  for (const converter of registryConverters(version)) plugins.add(converter)
  for (const create of [binaryDataConverter, cloudEventsConverter]) plugins.add(create(plugins, version))
}
