// schema-registry-start schema-registry.properties: a schema registry for any Kafka cluster.

import { aborted, untilStopped } from '@odradek/server/connect/worker-command'
import { readProperties } from '@odradek/server/properties-file'
import { readRegistryVariables, startRegistry } from '@odradek/server/registry'

export async function main(argv: readonly string[]): Promise<number> {
  const [file] = argv
  const hasSettings = (file ?? process.env.SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS) !== undefined
  if (argv.length > 1 || !hasSettings || file?.startsWith('-')) {
    console.error('USAGE: schema-registry-start schema-registry.properties')
    console.error(
      'Without a file, set SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS and other SCHEMA_REGISTRY_* variables.'
    )
    return 1
  }
  // Otherwise, loading a large topic would leave V8's young generation at its maximum size.
  process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=1')
  return await untilStopped(async (signal) => {
    const { properties, notes } = readRegistryVariables(
      process.env,
      file === undefined ? undefined : readProperties(file)
    )
    for (const note of notes) console.error(note)
    const registry = await startRegistry(properties)
    console.log(`Server started, listening for requests at ${registry.url}`)
    await aborted(signal)
    await registry.close()
  })
}
