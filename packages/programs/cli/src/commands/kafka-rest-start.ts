// kafka-rest-start kafka-rest.properties: the HTTP service, for any Kafka cluster.

import { aborted, untilStopped } from '@odradek/server/connect/worker-command'
import { readProperties } from '@odradek/server/properties-file'
import { readRestVariables, startRest } from '@odradek/server/rest'

/** The default of Confluent's proxy. */
const DEFAULTS = { 'schema.registry.url': 'http://localhost:8081' }

export async function main(argv: readonly string[]): Promise<number> {
  const [file] = argv
  const hasSettings = (file ?? process.env.KAFKA_REST_BOOTSTRAP_SERVERS) !== undefined
  if (argv.length > 1 || !hasSettings || file?.startsWith('-')) {
    console.error('USAGE: kafka-rest-start kafka-rest.properties')
    console.error('Without a file, set KAFKA_REST_BOOTSTRAP_SERVERS and other KAFKA_REST_* variables.')
    return 1
  }

  return await untilStopped(async (signal) => {
    const given = Object.fromEntries(file === undefined ? [] : readProperties(file))
    const variables = readRestVariables(process.env)
    const names = Object.keys(variables)
    if (file !== undefined && names.length > 0) console.error(`KAFKA_REST_* variables set ${names.join(', ')}`)

    const service = await startRest({ properties: { ...DEFAULTS, ...given, ...variables } })
    console.log(`Server started, listening for requests at ${service.url}`)
    await aborted(signal)
    await service.close()
  })
}
