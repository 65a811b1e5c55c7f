// The built-in connectors.

import type { Connector } from '@odradek/connect'
import { postgresPollingSource, postgresSink, postgresSource } from '@odradek/connect-postgres'
import { elasticsearchSinks, fileSink, fileSource, httpSinks, type StandardStreams, s3Sinks } from '@odradek/connectors'
import { icebergSink } from '@odradek/iceberg'
import type { World } from '@odradek/world'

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
